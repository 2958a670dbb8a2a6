package scenario

import (
	"fmt"
	"slices"
	"strings"
)

// Error describes one error in a scenario file.
type Error struct {
	File   string
	Line   int    // line number, starting at 1
	Column int    // column number in characters, starting at 1
	Word   string // the offending word; empty if a word is missing
	Text   string // the error message

	source string // text of the line
}

// Error returns the position and message, followed by the source line with the offending
// word underlined.
func (e *Error) Error() string {
	if e.source == "" {
		return fmt.Sprintf("%s:%d: %s", e.File, e.Line, e.Text)
	}
	return fmt.Sprintf("%s:%d:%d: %s\n%s\n%s", e.File, e.Line, e.Column, e.Text, e.source, e.underline())
}

// underline returns a line of the form "^~~" that marks the offending word when printed
// below the source line. It preserves tabs so that the alignment does not depend on the tab
// width.
func (e *Error) underline() string {
	var b strings.Builder
	for _, r := range []rune(e.source)[:e.Column-1] {
		if r != '\t' {
			r = ' '
		}
		b.WriteRune(r)
	}
	return b.String() + "^" + strings.Repeat("~", max(len([]rune(e.Word))-1, 0))
}

// Errors holds everything that is wrong with a scenario file, sorted by position in the
// file.
type Errors []*Error

// Error returns the messages of all errors, separated by newlines.
func (e Errors) Error() string {
	texts := make([]string, len(e))
	for i, one := range e {
		texts[i] = one.Error()
	}
	return strings.Join(texts, "\n")
}

// sortByPosition returns the errors sorted by position, or nil if there are none.
func (e Errors) sortByPosition() error {
	if len(e) == 0 {
		return nil
	}
	slices.SortStableFunc(e, func(a, b *Error) int { return (a.Line-b.Line)*maxLine + a.Column - b.Column })
	return e
}
