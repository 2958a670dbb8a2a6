//go:build slow

package clustered

import (
	"fmt"
	"os"
	"reflect"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"hawser/sim/stack/machine"
)

// This file prints a part as an entry for regressions_test.go.

// constants are printed by name, so that an entry does not depend on their values. So are the actions.
var constants = map[string]any{
	"machine.ZeroedSector":     machine.ZeroedSector,
	"machine.FlippedBit":       machine.FlippedBit,
	"machine.DeletedFile":      machine.DeletedFile,
	"machine.ReplaceDirectory": machine.ReplaceDirectory,
	"machine.OverwriteAll":     machine.OverwriteAll,
	"machine.OverwriteChanged": machine.OverwriteChanged,
	"syscall.ENOSPC":           syscall.ENOSPC,
	"syscall.EIO":              syscall.EIO,
	"syscall.EROFS":            syscall.EROFS,
}

// maxLiteralBytes is the length above which a literal is printed on several lines.
const maxLiteralBytes = 100

// formatEntry returns the Go source of a part.
func formatEntry(p part) string { return formatValue(reflect.ValueOf(p)) + "," }

func formatValue(v reflect.Value) string {
	for name, constant := range constants {
		if v.Equal(reflect.ValueOf(constant)) {
			return name
		}
	}
	switch {
	case v.Type() == reflect.TypeFor[action]():
		return regexp.MustCompile(`-.`).ReplaceAllStringFunc(v.String(), func(s string) string {
			return strings.ToUpper(s[1:])
		})
	case v.Type() == reflect.TypeFor[time.Duration]():
		return formatDuration(time.Duration(v.Int()))
	case v.Kind() == reflect.Pointer:
		return "&" + formatValue(v.Elem())
	case v.Kind() == reflect.Struct || v.Kind() == reflect.Slice:
		return strings.Replace(v.Type().String(), "clustered.", "", 1) + formatElements(v)
	case v.Kind() == reflect.String:
		return fmt.Sprintf("%q", v)
	}
	return fmt.Sprint(v)
}

// formatElements returns the braces of a struct or a slice, and their contents. It omits fields with the zero
// value, except for the nodes that a fault affects.
func formatElements(v reflect.Value) string {
	var elements []string
	if v.Kind() == reflect.Struct {
		for field, value := range v.Fields() {
			if !value.IsZero() || field.Name == "node" || field.Name == "other" {
				elements = append(elements, field.Name+": "+formatValue(value))
			}
		}
	} else {
		for _, element := range v.Seq2() {
			format := formatValue
			if element.Kind() == reflect.Struct {
				format = formatElements
			}
			elements = append(elements, format(element))
		}
	}
	if line := strings.Join(elements, ", "); len(line) <= maxLiteralBytes {
		return "{" + line + "}"
	}
	return "{\n" + strings.Join(fillLines(elements), ",\n") + ",\n}"
}

// fillLines joins consecutive elements while they fit on a line. Each element of a list of structs gets its own line.
func fillLines(elements []string) (lines []string) {
	for _, e := range elements {
		last := len(lines) - 1
		if last >= 0 && e[0] != '{' && len(lines[last])+len(e) < maxLiteralBytes {
			lines[last] += ", " + e
		} else {
			lines = append(lines, e)
		}
	}
	return lines
}

func formatDuration(d time.Duration) string {
	switch {
	case d%time.Second == 0:
		return fmt.Sprint(int64(d/time.Second), " * time.Second")
	case d%time.Millisecond == 0:
		return fmt.Sprint(d.Milliseconds(), " * time.Millisecond")
	case d%time.Microsecond == 0:
		return fmt.Sprint(d.Microseconds(), " * time.Microsecond")
	}
	return fmt.Sprint(d.Nanoseconds())
}

// Each entry must be what formatEntry prints for it. That shows that a printed entry compiles and describes its part.
func TestPrintedEntriesMatchTheList(t *testing.T) {
	source, err := os.ReadFile("regressions_test.go")
	if err != nil {
		t.Fatal(err)
	}
	withoutLayout := strings.NewReplacer(" ", "", "\t", "", "\n", "", ",", "").Replace
	for _, p := range regressions {
		if entry := formatEntry(p); !strings.Contains(withoutLayout(string(source)), withoutLayout(entry)) {
			t.Errorf("regressions_test.go does not contain this entry:\n%s", entry)
		}
	}
}
