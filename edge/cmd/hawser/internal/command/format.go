package command

import (
	"fmt"
	"io"
	"time"
)

// Row writes one row of a two-column table. It omits the row if value is empty.
func Row(w io.Writer, name, value string) {
	if value != "" {
		fmt.Fprintf(w, "%s\t%s\n", name, Printable(value))
	}
}

// Dash returns text, or "-" if text is empty.
func Dash(text string) string {
	if text == "" {
		return "-"
	}
	return text
}

// YesNo formats a boolean as "yes" or "no".
func YesNo(is bool) string {
	if is {
		return "yes"
	}
	return "no"
}

// Instant formats t in RFC 3339 and UTC. It returns "" for the zero time.
func Instant(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format(time.RFC3339)
}

// Limit formats n as a decimal number, or returns "no limit" if n is 0.
func Limit(n uint64) string {
	if n == 0 {
		return "no limit"
	}
	return fmt.Sprint(n)
}

// Percent formats a percentage with two decimal places.
func Percent(p float64) string { return fmt.Sprintf("%.2f %%", p) }

// Permille formats a value in thousandths as a whole percentage.
func Permille(p uint32) string { return fmt.Sprintf("%d %%", p/10) }

// Seconds formats a number of seconds as a duration.
func Seconds(n uint64) string { return (time.Duration(n) * time.Second).String() }
