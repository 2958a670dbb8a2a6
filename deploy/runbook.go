package deploy

import _ "embed"

// Runbook is the text of RUNBOOK.md. Nodes serve it so that the console can link each
// finding to the instructions for the running version.
//
//go:embed RUNBOOK.md
var Runbook string
