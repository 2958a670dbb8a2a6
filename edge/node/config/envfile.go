package config

import (
	"regexp"
	"strings"
)

// assignment is one variable in an environment file.
type assignment struct {
	Name, Value string
	Line        int
	Start, End  int // byte offsets in the file
}

var (
	exportedSetting = regexp.MustCompile(`^export\s+` + envPrefix + `\w+$`)
	// trailingComment matches an assignment in which a # follows white space outside of quotes.
	trailingComment = regexp.MustCompile(`^` + envPrefix + `\w+\s*=\s*("(?:[^"\\]|\\.)*"|'[^']*'|[^"'\s].*)[ \t]+#`)
)

// describeMistake returns a warning if an assignment in the given text uses shell syntax that
// systemd does not support. The warning omits the value, which may be a secret.
func (a assignment) describeMistake(text string) string {
	switch {
	case exportedSetting.MatchString(a.Name):
		return `the line is ignored, as it is by systemd; remove the word "export"`
	case trailingComment.MatchString(text[a.Start:a.End]):
		return "the text from # onward is part of the value of " + a.Name + "; move a comment to its own line, or quote the whole value"
	}
	return ""
}

// parseEnvFile parses an environment file the way systemd does (see EnvironmentFile= in
// systemd.exec(5)). A line that starts with # or ; is a comment. A backslash escapes the
// next character or continues the line. Quotes around a value are removed.
func parseEnvFile(text string) []assignment {
	var all []assignment
	for p := (&envParser{rest: text, line: 1}); ; {
		p.skip(" \t\r\n")
		if p.rest == "" {
			return all
		}
		line, start := p.line, len(text)-len(p.rest)
		name := p.readUntil("=\r\n")
		if name[0] == '#' || name[0] == ';' || !strings.HasPrefix(p.rest, "=") {
			p.readUntil("\r\n")
			continue
		}
		p.next()
		value := p.readValue()
		all = append(all, assignment{strings.TrimRight(name, " \t"), value, line, start, len(text) - len(p.rest)})
	}
}

// envParser holds the unparsed remainder of an environment file.
type envParser struct {
	rest string
	line int // line number of the first byte of p.rest
}

// next consumes one byte. It returns 0 at the end of the input.
func (p *envParser) next() byte {
	if p.rest == "" {
		return 0
	}
	c := p.rest[0]
	p.rest = p.rest[1:]
	if c == '\n' {
		p.line++
	}
	return c
}

func (p *envParser) skip(chars string) {
	for p.rest != "" && strings.IndexByte(chars, p.rest[0]) >= 0 {
		p.next()
	}
}

// readUntil consumes and returns the input up to the first occurrence of any byte in
// "ends".
func (p *envParser) readUntil(ends string) string {
	whole := p.rest
	for p.rest != "" && strings.IndexByte(ends, p.rest[0]) < 0 {
		p.next()
	}
	return whole[:len(whole)-len(p.rest)]
}

// readValue consumes a value. It reads any quoted parts first and then the rest of the line. In
// the rest of the line, quotes have no special meaning.
func (p *envParser) readValue() string {
	var b strings.Builder
	for {
		p.skip(" \t")
		switch {
		case strings.HasPrefix(p.rest, "'"):
			p.next()
			b.WriteString(p.readUntil("'"))
			p.next()
		case strings.HasPrefix(p.rest, `"`):
			p.next()
			p.readQuoted(&b)
		default:
			b.WriteString(p.readUnquoted())
			return b.String()
		}
	}
}

// readQuoted consumes a double-quoted string. A backslash is preserved if the character
// after it does not need to be escaped.
func (p *envParser) readQuoted(b *strings.Builder) {
	for p.rest != "" {
		c := p.next()
		if c == '"' {
			return
		}
		if c == '\\' && p.rest != "" {
			if c = p.next(); c == '\n' {
				continue
			}
			if strings.IndexByte("\"\\`$", c) < 0 {
				b.WriteByte('\\')
			}
		}
		b.WriteByte(c)
	}
}

// readUnquoted consumes the rest of the line and trims trailing white space.
func (p *envParser) readUnquoted() string {
	var b []byte
	keep := 0 // length without trailing unescaped white space
	for p.rest != "" && p.rest[0] != '\n' && p.rest[0] != '\r' {
		c, escaped := p.next(), false
		if c == '\\' {
			escaped = true
			if c = p.next(); c == '\n' || c == '\r' || c == 0 {
				continue
			}
		}
		b = append(b, c)
		if escaped || c != ' ' && c != '\t' {
			keep = len(b)
		}
	}
	return string(b[:keep])
}
