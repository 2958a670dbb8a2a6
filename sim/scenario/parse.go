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

// Limits on a scenario file.
const (
	maxFile   = 1 << 18 // maximum file size in bytes
	maxLine   = 1 << 12 // maximum line length in bytes
	maxErrors = 50      // parsing stops after this many errors
	maxTimes  = 10000   // maximum number of repetitions of one step
)

// Rules validates the names in a scenario that are defined by other packages, such as
// invariant IDs. If a function is nil, any name is accepted.
type Rules struct {
	// Set validates one hawser.yml key. It also receives all the settings in the scenario,
	// because the valid values of one key can depend on another key.
	Set func(key string, all map[string]string) error
	// Invariant validates an invariant ID in a "proves" statement.
	Invariant func(id string) error
	// Figure validates the metric name in a "budget" statement and returns the metric's
	// unit: "s", "%", or "" for a plain number.
	Figure func(name string) (unit string, err error)
}

// Parse parses a scenario. The file name is used in error messages. Syntax errors are
// returned as [Errors].
func Parse(name string, text []byte) (*Scenario, error) { return Rules{}.Parse(name, text) }

// Parse is like the [Parse] function, but also validates names with r.
func (r Rules) Parse(name string, text []byte) (*Scenario, error) {
	p := &parser{rules: r, first: map[string]int{}, s: &Scenario{
		File: name, Tiers: []Tier{S1}, Nodes: 3, Length: 5 * time.Minute, Settle: time.Minute,
	}}
	if len(text) > maxFile {
		return nil, fmt.Errorf("%s: file is too large (%d bytes; the maximum is %d)", name, len(text), maxFile)
	}
	for i, source := range strings.Split(string(text), "\n") {
		if p.read(&line{i + 1, strings.TrimSuffix(source, "\r")}); len(p.errors) >= maxErrors {
			return nil, p.errors.sortByPosition()
		}
	}
	if p.first["scenario"] == 0 && !p.maybeMisspelled("scenario") {
		p.fail(word{line: &line{number: 1}}, "missing required statement %q", "scenario NAME")
	}
	for _, check := range p.atEnd {
		check()
	}
	if err := p.errors.sortByPosition(); err != nil {
		return nil, err
	}
	return p.s, nil
}

// line is one line of a scenario file.
type line struct {
	number int
	text   string
}

// word is a whitespace-delimited token. An empty word marks the end of its line.
type word struct {
	text string
	at   int // byte offset in the line
	line *line
}

type parser struct {
	rules      Rules
	s          *Scenario
	errors     Errors
	first      map[string]int // line number of each statement seen so far
	atEnd      []func()       // checks that run after the whole file is parsed
	misspelled []string       // statement names that the parser has suggested as corrections for unknown words
	line       *line
	words      []word // unread words of the current line
}

// statement defines the syntax and documentation of one kind of line.
type statement struct {
	name       string
	repeatable bool // the statement may be repeated
	read       func(*parser)
	form       string // example shown in the reference
	doc        string
	args       []Arg
}

// The statements variable is assigned in init to avoid an initialization cycle. The cycle
// would arise because the parse functions refer to this variable when they suggest
// corrections.
var statements []statement

func init() {
	statements = []statement{
		{"scenario", false, func(p *parser) { p.s.Name = p.parseName("the scenario name") },
			"scenario NAME", "Sets the name of the scenario. This statement is required.", nil},
		{"promise", false, func(p *parser) { p.s.Promise = p.restOfLine("a description of the guarantee") },
			"promise TEXT", "Describes the guarantee that the scenario tests.", nil},
		{"proves", false, (*parser).parseProves,
			"proves I1 L2", "Lists the invariants that must be checked at least once during the run. The simulator still checks the invariants that are not listed.", nil},
		{"tier", false, (*parser).parseTiers,
			"tier S1 S3", "Lists the tiers that can run the scenario. The first tier is used unless you pass `--tier`. The default is S1.", nil},
		{"nodes", false, (*parser).parseNodes,
			"nodes 3", "Sets the initial number of nodes, which are named n1, n2 and so on. The default is 3.", nodesArgs},
		{"region", true, (*parser).parseRegion,
			"region NAME", "Adds a region, which is a cluster with its own NATS server. Use two or more of these statements instead of `nodes`. Regions require tier S1.", regionArgs},
		{"clients", true, (*parser).parseClients,
			"clients 100", "Adds a group of clients, which are named c0, c1 and so on.", clientsArgs},
		{"app", true, (*parser).parseApp,
			"app", "Adds a backend application that publishes directly to NATS, or through the nodes.", appArgs},
		{"link", true, (*parser).parseLink,
			"link client* <-> nats", "Configures the network between two groups of hosts. A group is `*`, `client*`, `node*`, `nats`, a node name or a region name. If several lines match, the last one applies.", linkArgs},
		{"set", true, (*parser).parseSet,
			"set KEY VALUE", "Sets a `hawser.yml` key on all nodes.", nil},
		{"at", true, (*parser).parseStep,
			"at 2m~10s VERB …", "Runs a step once. In this example, the step runs 2 minutes (±10 s) after all clients have connected.", stepArgs},
		{"every", true, (*parser).parseStep,
			"every 90s VERB …", "Repeats a step. Write `at 2m every 90s` to set the time of the first occurrence.", nil},
		{"random", false, (*parser).parseRandom,
			"random", "Injects random faults in addition to the scheduled steps.", swarmArgs},
		{"heal", false, func(p *parser) {
			p.skip("at")
			p.s.Heal = p.parseDuration("the time at which all faults end", time.Second)
		},
			"heal 4m", "Ends all faults at the given time. New faults are not started after that time. The default is the value of `length`.", nil},
		{"length", false, func(p *parser) { p.s.Length = p.parseDuration("the length of the run", time.Second) },
			"length 5m", "Sets the length of the run. The default is 5m.", nil},
		{"settle", false, func(p *parser) { p.s.Settle = p.parseDuration("the recovery time", 0) },
			"settle 1m", "Sets the minimum time that the cluster is given to recover after `heal`. The default is 1m.", nil},
		{"budget", true, (*parser).parseBudget,
			"budget reconnect.p99 <= 2s", "Sets an upper (`<=`) or lower (`>=`) limit on a metric in the report.", nil},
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
	if len(l.text) > maxLine || !utf8.ValidString(l.text) || strings.ContainsFunc(l.text, isInvisible) {
		p.fail(word{line: &line{number: l.number}}, "line must be valid UTF-8 without control characters and at most %d bytes long", maxLine)
		return
	}
	p.line, p.words = l, split(l)
	if len(p.words) == 0 {
		return
	}
	first := p.words[0]
	i := slices.IndexFunc(statements, func(s statement) bool { return s.name == first.text })
	if i < 0 {
		p.fail(first, "unknown statement %q%s", first.text, spell.OneOf(first.text, statementNames()))
		p.misspelled = append(p.misspelled, spell.Nearest(first.text, statementNames()))
		return
	}
	if before := p.first[first.text]; before > 0 && !statements[i].repeatable {
		p.fail(first, "%q already appears on line %d", first.text, before)
		return
	}
	p.first[first.text] = p.line.number
	if first.text != "every" {
		p.words = p.words[1:]
	}
	failed := len(p.errors)
	statements[i].read(p)
	if len(p.words) > 0 && len(p.errors) == failed {
		p.fail(p.words[0], "unexpected word %q", p.words[0].text)
	}
}

// isInvisible reports whether r is a control character other than a tab. Such characters
// are rejected because they cause errors that are hard to see.
func isInvisible(r rune) bool { return unicode.IsControl(r) && r != '\t' }

// split divides a line into words at spaces and tabs. A word that starts with "#" begins a
// comment.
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

// maybeMisspelled reports whether the file contains an unknown word that may be a
// misspelling of one of the given statements. The parser uses the result to suppress errors
// that are only a consequence of the misspelling.
func (p *parser) maybeMisspelled(statements ...string) bool {
	return slices.ContainsFunc(statements, func(name string) bool { return slices.Contains(p.misspelled, name) })
}

// end returns the position after the last word of the current line.
func (p *parser) end() word {
	return word{"", len(strings.TrimRight(p.line.text, " \t")), p.line}
}

// next consumes the next word. If the line has no more words, it records an error and
// returns false.
func (p *parser) next(what string) (w word, ok bool) {
	if len(p.words) == 0 {
		p.fail(p.end(), "expected %s", what)
		return w, false
	}
	w, p.words = p.words[0], p.words[1:]
	return w, true
}

// skip consumes the next word if it matches the given text, and reports whether the word
// matched.
func (p *parser) skip(text string) bool {
	if len(p.words) == 0 || p.words[0].text != text {
		return false
	}
	p.words = p.words[1:]
	return true
}

// plainName matches a valid scenario name.
var plainName = regexp.MustCompile(`^[a-z0-9][a-z0-9-]{0,62}$`)

func (p *parser) parseName(what string) string {
	w, ok := p.next(what)
	if ok && !plainName.MatchString(w.text) {
		p.fail(w, "invalid name %q: use lowercase letters, digits and hyphens", w.text)
	}
	return w.text
}

// restOfLine consumes the remaining words of the line and joins them with spaces.
func (p *parser) restOfLine(what string) string {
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

// parseDuration consumes a duration and checks that the value is in range. It returns 0 if
// the duration is missing or invalid.
func (p *parser) parseDuration(what string, least time.Duration) time.Duration {
	w, ok := p.next(what)
	if !ok {
		return 0
	}
	d, ok := parseDuration(w.text)
	if !ok || d < least || d > maxTime {
		p.fail(w, "invalid value %q: %s must be between %s and %s", w.text, what, textfile.Duration(least), textfile.Duration(maxTime))
		return 0
	}
	return d
}
