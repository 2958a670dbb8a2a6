package command

import (
	"fmt"
	"io"
	"time"
)

// Row is one line of a two-column table; none without a value.
func Row(w io.Writer, name, value string) {
	if value != "" {
		fmt.Fprintf(w, "%s\t%s\n", name, Printable(value))
	}
}

// Dash stands where a table has nothing to say.
func Dash(text string) string {
	if text == "" {
		return "-"
	}
	return text
}

// YesNo is a fact in a table.
func YesNo(is bool) string {
	if is {
		return "yes"
	}
	return "no"
}

// Instant is a time for people; "" for none.
func Instant(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format(time.RFC3339)
}

// Limit is a number of which 0 means none.
func Limit(n uint64) string {
	if n == 0 {
		return "no limit"
	}
	return fmt.Sprint(n)
}

// Percent is a share of 100, with two digits.
func Percent(p float64) string { return fmt.Sprintf("%.2f %%", p) }

// Permille is a share of 1000, as percent.
func Permille(p uint32) string { return fmt.Sprintf("%d %%", p/10) }

// Seconds is a count of seconds for people.
func Seconds(n uint64) string { return (time.Duration(n) * time.Second).String() }
