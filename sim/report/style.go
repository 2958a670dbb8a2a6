package report

import (
	_ "embed"
	"html/template"
)

//go:embed style.css
var style string

// Style returns the inline style sheet for the simulator's HTML reports, which do not load
// any external resources. SVG paths use class "a" for the main series, "b" for problems,
// "c" for a second series and "d" for background data.
func Style() template.CSS { return template.CSS(style) }
