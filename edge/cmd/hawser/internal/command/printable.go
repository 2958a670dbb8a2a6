package command

import (
	"fmt"
	"io"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Printable escapes text so that a terminal displays it literally, on one line. Text from
// clients, backends and servers may contain escape sequences, line breaks and bidirectional
// control characters. Printable replaces them with JSON escapes such as \u001b, so a JSON
// value keeps its meaning. Invalid UTF-8 bytes become escapes such as \x9b.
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

// Unprintable reports whether a terminal might interpret r instead of displaying it.
func Unprintable(r rune) bool {
	return unicode.In(r, unicode.Cc, unicode.Bidi_Control, unicode.Zl, unicode.Zp) ||
		r == '\ufeff' || r == '\ufffe' || r == '\uffff' // YAML parsers reject these characters
}

// PrintableLines applies Printable to each line of text.
func PrintableLines(text string) string {
	var b strings.Builder
	for line := range strings.Lines(text) {
		bare := strings.TrimSuffix(line, "\n")
		b.WriteString(Printable(bare) + line[len(bare):])
	}
	return b.String()
}

// Lines returns a writer that applies Printable to each tab-separated cell of its input.
// Newlines at the start and end of a Write call are preserved. Any other newline is assumed
// to be part of a value and is escaped.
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

// Error wraps err so that its message is passed through Printable. It returns nil if err is
// nil.
func Error(err error) error {
	if err == nil {
		return nil
	}
	return printableError{err}
}

type printableError struct{ error }

func (e printableError) Error() string { return Printable(e.error.Error()) }
func (e printableError) Unwrap() error { return e.error }
