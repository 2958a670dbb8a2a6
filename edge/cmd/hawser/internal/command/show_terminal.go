package command

import (
	"fmt"
	"io"
	"strings"
	"unicode"
	"unicode/utf8"
)

// This file makes what commands print safe and uniform: nothing that a client, an
// application or a server has sent acts on the terminal, and tables call the same value by
// the same words.

// Printable returns text as one line that a terminal shows and does not obey:
// what clients, applications and servers send may hold escape sequences, line
// ends and marks that turn the direction of writing. Those become \u001b and so
// on, as JSON has them, so that a JSON value keeps its meaning; bytes that are
// no UTF-8 become \x9b.
func Printable(text string) string {
	if utf8.ValidString(text) && !strings.ContainsFunc(text, Unprintable) {
		return text
	}
	var b strings.Builder
	for len(text) > 0 {
		r, size := utf8.DecodeRuneInString(text)
		switch {
		case r == utf8.RuneError && size == 1:
			fmt.Fprintf(&b, `\x%02x`, text[0])
		case r == '\n':
			b.WriteString(`\n`)
		case r == '\r':
			b.WriteString(`\r`)
		case r == '\t':
			b.WriteString(`\t`)
		case Unprintable(r):
			fmt.Fprintf(&b, `\u%04x`, r)
		default:
			b.WriteRune(r)
		}
		text = text[size:]
	}
	return b.String()
}

// Unprintable reports whether a terminal may do something else with r than show
// it in its place.
func Unprintable(r rune) bool {
	return unicode.In(r, unicode.Cc, unicode.Bidi_Control, unicode.Zl, unicode.Zp) ||
		r == '\ufeff' || r == '\ufffe' || r == '\uffff' // no YAML reader takes these
}

// PrintableLines is printable for each line of text.
func PrintableLines(text string) string {
	var b strings.Builder
	for line := range strings.Lines(text) {
		bare := strings.TrimSuffix(line, "\n")
		b.WriteString(Printable(bare) + line[len(bare):])
	}
	return b.String()
}

// Lines returns a writer that passes on the lines of a table, one or a few a Write, with
// their cells printable. Line ends within one came with a value.
func Lines(w io.Writer) io.Writer { return lineWriter{w} }

type lineWriter struct{ w io.Writer }

func (l lineWriter) Write(p []byte) (int, error) {
	text := strings.TrimLeft(string(p), "\n")
	before, body := len(p)-len(text), strings.TrimRight(text, "\n")
	cells := strings.Split(body, "\t")
	for i, cell := range cells {
		cells[i] = Printable(cell)
	}
	_, err := io.WriteString(l.w, string(p[:before])+strings.Join(cells, "\t")+text[len(body):])
	return len(p), err
}

// Error makes an error with text of others in it printable; nil stays nil.
func Error(err error) error {
	if err == nil {
		return nil
	}
	return printableError{err}
}

type printableError struct{ error }

func (e printableError) Error() string { return Printable(e.error.Error()) }
func (e printableError) Unwrap() error { return e.error }
