package api

// Checkup is the result of a cluster health check.
type Checkup struct {
	// OK is true if no problems were found.
	OK bool `json:"ok"`
	// Findings lists the problems, with causes before their effects.
	Findings []Finding `json:"findings"`
	// Unsure lists the results of inconclusive checks, which may or may not indicate
	// problems. These results do not affect the "ok" field.
	Unsure []Finding `json:"unsure,omitempty"`
	// Advice lists recommended changes to a cluster that works as it is. They do not affect the "ok"
	// field.
	Advice []Finding `json:"advice,omitempty"`
}

// Finding is one problem found by a health check.
type Finding struct {
	// Where is the location of the problem: a node ID, an admin URL or "cluster".
	Where string `json:"where"`
	// What is a human-readable description of the problem.
	What string `json:"what"`
	// Runbook is the anchor of the relevant section in RUNBOOK.md.
	Runbook string `json:"runbook"`
}
