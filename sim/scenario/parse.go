package scenario

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"hawser/proto/support/spell"
	"hawser/proto/textfile"
)

// Limits of a file. Beyond them it is refused.
const (
	maxFile   = 1 << 18 // bytes
	maxLine   = 1 << 12 // bytes
	maxErrors = 50      // the rest of the file is not read
	maxTimes  = 10000   // that a step may happen
)

// Rules are the names that a scenario uses and others define. Nil takes any.
type Rules struct {
	// Set judges a line of set: a key of hawser.yml, by all that the file sets, as
	// one value can need another.
	Set func(key string, all map[string]string) error
	// Invariant judges the id of one that a scenario proves.
	Invariant func(id string) error
	// Figure judges the name of a figure that a budget limits, and gives its unit:
	// "s", "%" or "" for plain numbers.
	Figure func(name string) (unit string, err error)
}

// Parse reads a scenario. name is the file's, for errors, which are Errors.
func Parse(name string, text []byte) (*Scenario, error) { return Rules{}.Parse(name, text) }

// Parse is the function Parse with names checked.
func (r Rules) Parse(name string, text []byte) (*Scenario, error) {
	p := &parser{rules: r, first: map[string]int{}, s: &Scenario{
		File: name, Tiers: []Tier{S1}, Nodes: 3, Length: 5 * time.Minute, Settle: time.Minute,
	}}
	if len(text) > maxFile {
		return nil, fmt.Errorf("%s: %d bytes: want at most %d", name, len(text), maxFile)
	}
	for i, source := range strings.Split(string(text), "\n") {
		if p.read(&line{i + 1, strings.TrimSuffix(source, "\r")}); len(p.errors) >= maxErrors {
			return nil, p.errors.sorted()
		}
	}
	if p.first["scenario"] == 0 && !p.unsure("scenario") {
		p.fail(word{line: &line{number: 1}}, "no line %q: want the name of the scenario", "scenario NAME")
	}
	for _, check := range p.atEnd {
		check()
	}
	if err := p.errors.sorted(); err != nil {
		return nil, err
	}
	return p.s, nil
}

// line is where words are.
type line struct {
	number int
	text   string
}

// word is what spaces are around. An empty one is the end of its line.
type word struct {
	text string
	at   int // offset in the line
	line *line
}

type parser struct {
	rules  Rules
	s      *Scenario
	errors Errors
	first  map[string]int // statement to the line that it was first on
	atEnd  []func()       // checks that need the whole file
	doubt  []string       // statements that a misspelt word may stand for
	line   *line
	words  []word // of the line, those not yet read
}

// statement is a line's first word, and what follows it.
type statement struct {
	name  string
	again bool // it may be there more than once
	read  func(*parser)
	form  string // for people
	doc   string
	args  []Arg
}

// statements is filled by init, as its functions use it for suggestions.
var statements []statement

func init() {
	statements = []statement{
		{"scenario", false, func(p *parser) { p.s.Name = p.name("the scenario's name") },
			"scenario NAME", "Required.", nil},
		{"promise", false, func(p *parser) { p.s.Promise = p.rest("what it rehearses, in words") },
			"promise TEXT", "The promise, in words.", nil},
		{"proves", false, (*parser).proves,
			"proves I1 L2", "Invariants that the run must test. The others are judged too.", nil},
		{"tier", false, (*parser).tiers,
			"tier S1 S3", "Tiers that can run it. Without `--tier` the first does. Default S1.", nil},
		{"nodes", false, (*parser).nodes,
			"nodes 3", "Nodes at the start: n1, n2, … Default 3.", nodesArgs},
		{"clients", true, (*parser).clients,
			"clients 100", "A crowd: c0, c1, …", clientsArgs},
		{"app", true, (*parser).app,
			"app", "An application that publishes with plain NATS.", appArgs},
		{"link", true, (*parser).link,
			"link client* <-> nats", "The network between two groups; the last line that fits counts. A group is `*`, `client*`, `node*`, `nats` or a node.", linkArgs},
		{"set", true, (*parser).set,
			"set KEY VALUE", "A key of `hawser.yml`, for all nodes.", nil},
		{"at", true, (*parser).step,
			"at 2m~10s VERB …", "A step, 2 minutes after all clients are connected, 10 s more or less.", stepArgs},
		{"every", true, (*parser).step,
			"every 90s VERB …", "A repeated step; `at 2m every 90s` begins later.", nil},
		{"random", false, (*parser).random,
			"random", "Random faults, besides the steps.", swarmArgs},
		{"heal", false, func(p *parser) { p.skip("at"); p.s.Heal = p.time("when all faults end", time.Second) },
			"heal 4m", "All faults end, and none begins later. Default: at the end of `length`.", nil},
		{"length", false, func(p *parser) { p.s.Length = p.time("how long it runs", time.Second) },
			"length 5m", "Length of the run. Default 5m.", nil},
		{"settle", false, func(p *parser) { p.s.Settle = p.time("how long it may take to recover", 0) },
			"settle 1m", "The least time after `heal`, for the cluster to recover. Default 1m.", nil},
		{"budget", true, (*parser).budget,
			"budget reconnect.p99 <= 2s", "A limit on a figure of the report; also `>=`.", nil},
	}
}

func statementNames() []string {
	names := make([]string, len(statements))
	for i, s := range statements {
		names[i] = s.name
	}
	return names
}

func (p *parser) read(l *line) {
	if len(l.text) > maxLine || !utf8.ValidString(l.text) || strings.ContainsFunc(l.text, unseen) {
		p.fail(word{line: &line{number: l.number}}, "want a line of UTF-8 without control characters, of at most %d bytes", maxLine)
		return
	}
	p.line, p.words = l, split(l)
	if len(p.words) == 0 {
		return
	}
	first := p.words[0]
	i := slices.IndexFunc(statements, func(s statement) bool { return s.name == first.text })
	if i < 0 {
		p.fail(first, "unknown word %q%s", first.text, spell.OneOf(first.text, statementNames()))
		p.doubt = append(p.doubt, spell.Nearest(first.text, statementNames()))
		return
	}
	if before := p.first[first.text]; before > 0 && !statements[i].again {
		p.fail(first, "%s is on line %d already", first.text, before)
		return
	}
	p.first[first.text] = p.line.number
	if first.text != "every" {
		p.words = p.words[1:]
	}
	failed := len(p.errors)
	statements[i].read(p)
	if len(p.words) > 0 && len(p.errors) == failed {
		p.fail(p.words[0], "%q is one word too many", p.words[0].text)
	}
}

// unseen is true for control characters but tabs: people would look for an
// error they cannot see.
func unseen(r rune) bool { return unicode.IsControl(r) && r != '\t' }

// split cuts a line at spaces, up to a word that begins with "#".
func split(l *line) []word {
	var words []word
	for at := 0; at < len(l.text); {
		text := l.text[at:]
		if blank := len(text) - len(strings.TrimLeft(text, " \t")); blank > 0 {
			at += blank
			continue
		}
		if text[0] == '#' {
			break
		}
		if end := strings.IndexAny(text, " \t"); end >= 0 {
			text = text[:end]
		}
		words = append(words, word{text, at, l})
		at += len(text)
	}
	return words
}

func (p *parser) fail(w word, format string, args ...any) {
	p.errors = append(p.errors, &Error{
		File: p.s.File, Line: w.line.number, Column: utf8.RuneCountInString(w.line.text[:w.at]) + 1,
		Word: w.text, Text: fmt.Sprintf(format, args...), source: w.line.text,
	})
}

// unsure reports whether a misspelt word may be one of these statements: what
// follows from its absence is no mistake of its own.
func (p *parser) unsure(statements ...string) bool {
	return slices.ContainsFunc(statements, func(name string) bool { return slices.Contains(p.doubt, name) })
}

// end is the place after the line's last word.
func (p *parser) end() word {
	return word{"", len(strings.TrimRight(p.line.text, " \t")), p.line}
}

// next takes a word; ok is false, and it has failed, when there is none.
func (p *parser) next(what string) (w word, ok bool) {
	if len(p.words) == 0 {
		p.fail(p.end(), "want %s here", what)
		return w, false
	}
	w, p.words = p.words[0], p.words[1:]
	return w, true
}

// skip takes the next word if it is text.
func (p *parser) skip(text string) bool {
	if len(p.words) == 0 || p.words[0].text != text {
		return false
	}
	p.words = p.words[1:]
	return true
}

// plainName is what scenarios, zones and channels are called.
var plainName = regexp.MustCompile(`^[a-z0-9][a-z0-9-]{0,62}$`)

func (p *parser) name(what string) string {
	w, ok := p.next(what)
	if ok && !plainName.MatchString(w.text) {
		p.fail(w, "%q: want lower-case letters, digits and dashes", w.text)
	}
	return w.text
}

// rest takes all words of the line as one text.
func (p *parser) rest(what string) string {
	first, ok := p.next(what)
	if !ok {
		return ""
	}
	text := first.text
	for _, w := range p.words {
		text += " " + w.text
	}
	p.words = nil
	return text
}

// time takes a duration of at least least; 0 after an error.
func (p *parser) time(what string, least time.Duration) time.Duration {
	w, ok := p.next(what)
	if !ok {
		return 0
	}
	d, ok := parseDuration(w.text)
	if !ok || d < least || d > maxTime {
		p.fail(w, "%q: want %s, from %s to %s", w.text, what, textfile.Duration(least), textfile.Duration(maxTime))
		return 0
	}
	return d
}
