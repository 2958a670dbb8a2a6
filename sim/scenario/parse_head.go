package scenario

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"hawser/proto/support/spell"
	"hawser/proto/textfile"
)

// What the lines take. Their defaults are filled in by fields.get.
var (
	nodesArgs = []Arg{
		{Name: "zones", Kind: List, Doc: "their zones in turn: a,b,c"},
		{Name: "voters", Kind: Count, Min: 1, Max: 9, Doc: "voters; 3, or all where there are fewer"},
		{Name: "embedded", Doc: "each node runs its own NATS server; S3 only, and without faults of NATS"},
	}
	clientsArgs = []Arg{
		{Name: "kind", Kind: Word, Words: kindNames(), Default: "sdk", Doc: "a kind of the table below"},
		{Name: "channels", Kind: Count, Min: 1, Max: 100000, Default: "10", Doc: "channels of the crowd"},
		{Name: "each", Kind: Count, Min: 0, Max: 1000, Default: "1", Doc: "subscriptions of each client"},
		{Name: "history", Doc: "the channels keep history"},
		{Name: "keep", Kind: Count, Min: 1, Max: 100000, Doc: "publications that each channel keeps; default `history_messages`"},
		{Name: "publish", Kind: Rate, Min: 0, Max: 1000, Default: "0/s", Doc: "publications of each client"},
		{Name: "session", Kind: Duration, Max: maxTime.Seconds(), Default: "0s", Doc: "mean time until a client is replaced by another; 0s: never"},
	}
	appArgs = []Arg{
		{Name: "rate", Kind: Rate, Min: 0, Max: 100000, Default: "10/s", Doc: "publications, over all channels"},
		{Name: "size", Kind: Bytes, Min: 16, Max: 1 << 20, Default: "100", Doc: "of each publication"},
		{Name: "channels", Kind: Word, Words: []string{"all", "history", "fire"}, Default: "all", Doc: "which channels get them"},
	}
	linkArgs = []Arg{
		{Name: "latency", Kind: Duration, Max: 60, Default: "0s", Doc: "one way"},
		{Name: "jitter", Kind: Duration, Max: 60, Default: "0s", Doc: "up to this, added to each segment"},
		{Name: "loss", Kind: Share, Max: 1, Default: "0%", Doc: "lost segments; each costs a retransmission's time"},
		{Name: "bandwidth", Kind: Bytes, Max: 1 << 30, Default: "0", Doc: "bytes a second; 0: no limit"},
	}
)

// fields are the arguments of a line, in their canonical form.
type fields map[string]string

// args takes the rest of the line, which must be of specs.
func (p *parser) args(specs []Arg) fields {
	found := fields{}
	for len(p.words) > 0 {
		p.arg(specs, found)
	}
	return found
}

// arg takes one word as one of specs.
func (p *parser) arg(specs []Arg, found fields) {
	w := p.words[0]
	p.words = p.words[1:]
	name, text, valued := strings.Cut(w.text, "=")
	spec := argNamed(specs, name)
	switch {
	case spec == nil && len(specs) == 0:
		p.fail(w, "unknown word %q", name)
	case spec == nil:
		p.fail(w, "unknown word %q%s", name, spell.OneOf(name, argNames(specs)))
	case found[name] != "":
		p.fail(w, "%s is there already", name)
	case spec.Kind == Flag && !valued:
		found[name] = "true"
	case !valued:
		p.fail(w, "want %s=…: %s", name, spec.wants())
	default:
		canonical, _, err := spec.parse(text)
		if err != nil {
			p.fail(w, "%v", err)
		}
		found[name] = canonical
	}
}

func argNames(args []Arg) []string {
	names := make([]string, len(args))
	for i, a := range args {
		names[i] = a.Name
	}
	return names
}

// get is what was given or else the default.
func (f fields) get(specs []Arg, name string) string {
	if text := f[name]; text != "" {
		return text
	}
	return argNamed(specs, name).Default
}

func (f fields) number(specs []Arg, name string) float64 {
	_, n, _ := argNamed(specs, name).parse(f.get(specs, name)) // canonical, or 0 after an error
	return n
}

func (f fields) duration(specs []Arg, name string) time.Duration {
	return seconds(f.number(specs, name))
}

// invariant is the form of an id; see package check.
var invariant = regexp.MustCompile(`^[ILR][1-9][0-9]?$`)

func (p *parser) proves() {
	for w, ok := p.next("ids of invariants, as I1 L2"); ok; w, ok = p.more() {
		switch {
		case !invariant.MatchString(w.text):
			p.fail(w, "%q is no id of an invariant: want one such as I1, L2 or R1", w.text)
		case p.rules.Invariant != nil && p.rules.Invariant(w.text) != nil:
			p.fail(w, "%v", p.rules.Invariant(w.text))
		case slices.Contains(p.s.Proves, w.text):
			p.fail(w, "%s is there already", w.text)
		}
		p.s.Proves = append(p.s.Proves, w.text)
	}
}

// more takes a word if there is one.
func (p *parser) more() (w word, ok bool) {
	if len(p.words) == 0 {
		return w, false
	}
	return p.next("")
}

func (p *parser) tiers() {
	p.s.Tiers = nil
	for w, ok := p.next("S0, S1 or S3"); ok; w, ok = p.more() {
		tier := Tier(w.text)
		switch {
		case !slices.Contains(everywhere, tier):
			p.fail(w, "no tier %q runs scenarios: want S0, S1 or S3", w.text)
		case slices.Contains(p.s.Tiers, tier):
			p.fail(w, "%s is there already", w.text)
		default:
			p.s.Tiers = append(p.s.Tiers, tier)
		}
	}
}

// knownTiers are those that must be able to do what the file says.
func (p *parser) knownTiers() []Tier {
	if p.unsure("tier") {
		return nil
	}
	return p.s.Tiers
}

// count takes a number of something; 0 after an error.
func (p *parser) count(what string, least, most int) int {
	w, ok := p.next(what)
	n, err := strconv.Atoi(w.text)
	if ok && (err != nil || n < least || n > most) {
		p.fail(w, "%q: want %s, from %d to %d", w.text, what, least, most)
		return 0
	}
	return n
}

func (p *parser) nodes() {
	p.s.Nodes = p.count("how many nodes there are", 1, 100)
	found := p.args(nodesArgs)
	if found["zones"] != "" {
		p.s.Zones = strings.Split(found["zones"], ",")
	}
	if p.s.Embedded = found["embedded"] != ""; p.s.Embedded {
		begin := p.line
		p.atEnd = append(p.atEnd, func() {
			for _, tier := range p.knownTiers() {
				if err := p.s.checkEmbedded(tier); err != nil {
					p.fail(word{line: begin}, "%v", err)
				}
			}
		})
	}
	p.s.Voters = int(found.number(nodesArgs, "voters"))
	if p.s.Nodes > 0 && p.s.Voters > p.s.Nodes {
		p.fail(word{line: p.line}, "%d voters of %d nodes: want at most as many", p.s.Voters, p.s.Nodes)
	}
}

func (p *parser) clients() {
	begin, before := p.line, len(p.errors)
	crowd := Crowd{Count: p.count("how many clients there are", 1, 100000)}
	found := p.args(clientsArgs)
	crowd.Kind = found.get(clientsArgs, "kind")
	crowd.Channels = int(found.number(clientsArgs, "channels"))
	crowd.Each = int(found.number(clientsArgs, "each"))
	crowd.History = found["history"] != ""
	crowd.Keep = int(found.number(clientsArgs, "keep"))
	crowd.Publish = found.number(clientsArgs, "publish")
	crowd.Session = found.duration(clientsArgs, "session")
	switch {
	case len(p.errors) > before: // of its words: what they mean together is not known
	case crowd.Each > crowd.Channels:
		p.fail(word{line: begin}, "each client wants %d of %d channels: want at most as many", crowd.Each, crowd.Channels)
	case crowd.Keep > 0 && !crowd.History:
		p.fail(word{line: begin}, "keep=%d: the channels have no history; want the word history too", crowd.Keep)
	}
	p.s.Clients = append(p.s.Clients, crowd)
	p.atEnd = append(p.atEnd, func() {
		kind := KindNamed(crowd.Kind)
		for _, tier := range p.knownTiers() {
			if kind != nil && !slices.Contains(kind.Tiers, tier) {
				p.fail(word{line: begin}, "%s has no clients of kind %s", tier, kind.Name)
			}
		}
	})
}

func (p *parser) app() {
	found := p.args(appArgs)
	app := App{Rate: found.number(appArgs, "rate"), Size: int(found.number(appArgs, "size")), Channels: found.get(appArgs, "channels")}
	if app.Channels == "all" {
		app.Channels = ""
	}
	p.s.Apps = append(p.s.Apps, app)
}

// end of a link: all, all of a sort, or one.
var linkEnd = regexp.MustCompile(`^(\*|client\*|node\*|nats|n[1-9][0-9]?)$`)

func (p *parser) link() {
	link := Link{From: p.linkEnd(), To: "*"}
	if p.skip("<->") {
		link.To = p.linkEnd()
	}
	found := p.args(linkArgs)
	link.Latency, link.Jitter = found.duration(linkArgs, "latency"), found.duration(linkArgs, "jitter")
	link.Loss, link.Bandwidth = found.number(linkArgs, "loss"), int(found.number(linkArgs, "bandwidth"))
	p.s.Links = append(p.s.Links, link)
}

func (p *parser) linkEnd() string {
	w, ok := p.next("an end of the link")
	if ok && !linkEnd.MatchString(w.text) {
		p.fail(w, "%q: want *, client*, node*, nats or a node such as n1", w.text)
	}
	return w.text
}

func (p *parser) set() {
	key, ok := p.next("a key of hawser.yml")
	if !ok {
		return
	}
	value := p.rest("its value")
	if value == "" {
		return
	}
	if p.s.Set == nil {
		p.s.Set = map[string]string{}
	}
	if _, again := p.s.Set[key.text]; again {
		p.fail(key, "%s is set already", key.text)
		return
	}
	p.s.Set[key.text] = value
	p.atEnd = append(p.atEnd, func() {
		if p.rules.Set == nil {
			return
		}
		if err := p.rules.Set(key.text, p.s.Set); err != nil {
			p.fail(key, "%v", err)
		}
	})
}

// limit is a budget without its spaces.
var limit = regexp.MustCompile(`^([a-z][a-z0-9_.]*)([<>]=)([0-9].*)$`)

func (p *parser) budget() {
	if len(p.words) == 0 {
		p.fail(p.end(), "want a figure and its limit, as reconnect.p99 <= 2s")
		return
	}
	at := p.words[0]
	parts := limit.FindStringSubmatch(strings.ReplaceAll(p.rest(""), " ", ""))
	if parts == nil {
		p.fail(at, "want a figure and its limit, as reconnect.p99 <= 2s")
		return
	}
	figure, sign, text := parts[1], parts[2], parts[3]
	value, canonical, unit, ok := parseLimit(text)
	if !ok {
		p.fail(at, "limit %q: want a number, or one with %%, or a duration such as 2s", text)
	} else if p.rules.Figure != nil {
		if own, err := p.rules.Figure(figure); err != nil {
			p.fail(at, "%v", err)
		} else if own != unit && value != 0 {
			p.fail(at, "limit %q: %s has %s", text, figure, map[string]string{"": "plain numbers", "s": "durations", "%": "percent"}[own])
		}
	}
	p.s.Budgets = append(p.s.Budgets, Budget{Line: p.line.number, Figure: figure, Limit: value, Text: figure + " " + sign + " " + canonical})
}

// parseLimit reads a number in the unit of its figure: "", "%" or "s". Percent
// stay percent.
func parseLimit(text string) (value float64, canonical, unit string, ok bool) {
	digits, percent := strings.CutSuffix(text, "%")
	if n, ok := parseNumber(digits); ok {
		if percent {
			unit = "%"
		}
		return n, strconv.FormatFloat(n, 'f', -1, 64) + unit, unit, true
	}
	d, ok := parseDuration(text)
	return d.Seconds(), textfile.Duration(d), "s", ok
}
