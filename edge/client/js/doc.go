// Package js embeds the built JavaScript SDK, so that a hawser node can serve it to
// browsers and to npm. The node does not need Node.js for this.
//
// The TypeScript source is in src, and README.md is its manual. The build output in dist is
// committed, and CI fails if it is out of date. To update it, run "npm run build" in this
// directory.
package js

import _ "embed"

// Module is the SDK as a single minified ES module. Callers must not modify it.
//
//go:embed dist/hawser.min.js
var Module []byte
