package config

import "strings"

// This file reads the two formats of text that a configuration comes in: parseYAML, and
// the environment files of systemd. What the settings mean is for package config.

// assignment is one variable of an environment file.
type assignment struct {
	Name, Value string
	Line        int
}

// parseEnvFile returns the assignments of an environment file as systemd reads them
// (systemd.exec(5), EnvironmentFile=): # and ; begin a comment line, a backslash
// takes the next character as it is and joins lines, and quotes around a value
// are no part of it.
func parseEnvFile(text string) []assignment {
	var all []assignment
	for p := (&envParser{rest: text, line: 1}); ; {
		p.skip(" \t\r\n")
		if p.rest == "" {
			return all
		}
		line := p.line
		name := p.take("=\r\n")
		if name[0] == '#' || name[0] == ';' || !strings.HasPrefix(p.rest, "=") {
			p.take("\r\n")
			continue
		}
		p.next()
		all = append(all, assignment{strings.TrimRight(name, " \t"), p.value(), line})
	}
}

// envParser is what is left of an environment file.
type envParser struct {
	rest string
	line int // of rest
}

// next takes one byte; 0 at the end.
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

// take takes all up to one of ends.
func (p *envParser) take(ends string) string {
	whole := p.rest
	for p.rest != "" && strings.IndexByte(ends, p.rest[0]) < 0 {
		p.next()
	}
	return whole[:len(whole)-len(p.rest)]
}

// value takes the quoted parts of a value, and then the rest of the line, in
// which quotes are characters like others.
func (p *envParser) value() string {
	var b strings.Builder
	for {
		p.skip(" \t")
		switch {
		case strings.HasPrefix(p.rest, "'"):
			p.next()
			b.WriteString(p.take("'"))
			p.next()
		case strings.HasPrefix(p.rest, `"`):
			p.next()
			p.quoted(&b)
		default:
			b.WriteString(p.bare())
			return b.String()
		}
	}
}

// quoted takes a part in double quotes, where a backslash stays in front of what
// needs none.
func (p *envParser) quoted(b *strings.Builder) {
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

// bare takes the rest of the line without the spaces at its end.
func (p *envParser) bare() string {
	var b []byte
	keep := 0 // up to the last character that is no space, or was escaped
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
