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

// Arguments that the statements accept. Their defaults are applied by fields.get.
var (
	nodesArgs = []Arg{
		{Name: "zones", Kind: List, Doc: "takes a list of zones, such as `a,b,c`. The zones are assigned to the nodes in round-robin order"},
		{Name: "voters", Kind: Count, Min: 1, Max: 9, Doc: "sets the number of Raft voters. By default, there are three voters. In a cluster of fewer than three nodes, every node is a voter by default"},
		{Name: "embedded", Doc: "runs a NATS server inside each node. This flag requires tier S3 and cannot be combined with NATS faults"},
		{Name: "proxied", Doc: "applies the links and network faults between nodes to the routes of their embedded NATS servers. It requires `embedded`"},
	}
	clientsArgs = []Arg{
		{Name: "kind", Kind: Word, Words: kindNames(), Default: "sdk", Doc: "selects one of the client kinds listed below"},
		{Name: "channels", Kind: Count, Min: 1, Max: 100000, Default: "10", Doc: "sets the number of channels that these clients use"},
		{Name: "each", Kind: Count, Min: 0, Max: 1000, Default: "1", Doc: "sets how many channels each client subscribes to"},
		{Name: "history", Doc: "enables history on the channels"},
		{Name: "keep", Kind: Count, Min: 1, Max: 100000, Doc: "sets how many publications each channel keeps in its history. If you omit `keep`, the `history_messages` setting applies"},
		{Name: "publish", Kind: Rate, Min: 0, Max: 1000, Default: "0/s", Doc: "sets how often each client publishes"},
		{Name: "session", Kind: Duration, Max: maxTime.Seconds(), Default: "0s", Doc: "sets the mean time until a new client replaces an existing one. With `session=0s`, clients are never replaced"},
		{Name: "state", Kind: Count, Min: 1, Max: 100, Doc: "sets the number of state channels that each client also watches. Tier S0 ignores it"},
		{Name: "update", Kind: Rate, Min: 0, Max: 50, Default: "0/s", Doc: "sets how often each of the group's first " + strconv.Itoa(StateWriters) + " clients updates a state channel"},
		{Name: "fresh", Kind: Rate, Min: 0, Max: 5, Default: "0/s", Doc: "sets how often each client subscribes to a new channel, " +
			"to which a client of another node then publishes immediately. Tier S0 ignores it"},
		{Name: "home", Kind: Name, Doc: "makes the group's channels shared across regions and sets their home region. It requires `history`"},
		{Name: "shared", Doc: "makes the group's channels shared across regions. It cannot be combined with `history`"},
		{Name: "region", Kind: Name, Doc: "sets the clients' preferred region. By default, the clients of shared channels are spread over all regions, and other clients are in the first region"},
	}
	appArgs = []Arg{
		{Name: "rate", Kind: Rate, Min: 0, Max: 100000, Default: "10/s", Doc: "sets the total publication rate across all channels"},
		{Name: "size", Kind: Bytes, Min: 16, Max: 1 << 20, Default: "100", Doc: "sets the size of each publication in bytes"},
		{Name: "channels", Kind: Word, Words: []string{"all", "history", "fire"}, Default: "all", Doc: "selects whether the backend publishes to all channels, to channels with history, or to channels without history"},
		{Name: "answers", Kind: Rate, Min: 0, Max: 100, Default: "0/s", Doc: "sets how often the backend streams an answer into a state channel. Each channel receives one answer at a time"},
		{Name: "confirm", Doc: "publishes through the HTTP API and the embedded NATS port of every initial node, and waits for each confirmation. " +
			"It requires `channels=fire`. Tier S0 ignores it"},
	}
	linkArgs = []Arg{
		{Name: "latency", Kind: Duration, Max: 60, Default: "0s", Doc: "sets the one-way delay"},
		{Name: "jitter", Kind: Duration, Max: 60, Default: "0s", Doc: "sets the maximum random delay that is added to each TCP segment"},
		{Name: "loss", Kind: Share, Max: 1, Default: "0%", Doc: "sets the percentage of TCP segments that are lost and retransmitted"},
		{Name: "bandwidth", Kind: Bytes, Max: 1 << 30, Default: "0", Doc: "sets the bandwidth in bytes per second. A bandwidth of 0 means that there is no limit"},
	}
)

// fields maps the argument names on a line to their canonical values.
type fields map[string]string

// parseArgs parses the rest of the line as a list of the arguments defined in specs.
func (p *parser) parseArgs(specs []Arg) fields {
	found := fields{}
	for len(p.words) > 0 {
		p.parseArg(specs, found)
	}
	return found
}

// parseArg parses the next word as one of the arguments in specs.
func (p *parser) parseArg(specs []Arg, found fields) {
	w := p.words[0]
	p.words = p.words[1:]
	name, text, valued := strings.Cut(w.text, "=")
	spec := argNamed(specs, name)
	switch {
	case spec == nil && len(specs) == 0:
		p.fail(w, "unknown argument %q", name)
	case spec == nil:
		p.fail(w, "unknown argument %q%s", name, spell.OneOf(name, argNames(specs)))
	case found[name] != "":
		p.fail(w, "duplicate argument %q", name)
	case spec.Kind == Flag && !valued:
		found[name] = "true"
	case !valued:
		p.fail(w, "%q requires a value: %s", name, spec.describeValues())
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

// get returns the value of an argument, or its default if it was omitted.
func (f fields) get(specs []Arg, name string) string {
	if text := f[name]; text != "" {
		return text
	}
	return argNamed(specs, name).Default
}

func (f fields) number(specs []Arg, name string) float64 {
	_, n, _ := argNamed(specs, name).parse(f.get(specs, name)) // the value has already been validated; n is 0 if it was invalid
	return n
}

func (f fields) duration(specs []Arg, name string) time.Duration {
	return fromSeconds(f.number(specs, name))
}

// invariant matches the syntax of an invariant ID. Package check defines the IDs.
var invariant = regexp.MustCompile(`^[ILR][1-9][0-9]?$`)

func (p *parser) parseProves() {
	for w, ok := p.next("invariant IDs, such as I1 L2"); ok; w, ok = p.nextIfAny() {
		switch {
		case !invariant.MatchString(w.text):
			p.fail(w, "invalid invariant ID %q: expected an ID such as I1, L2 or R1", w.text)
		case p.rules.Invariant != nil && p.rules.Invariant(w.text) != nil:
			p.fail(w, "%v", p.rules.Invariant(w.text))
		case slices.Contains(p.s.Proves, w.text):
			p.fail(w, "duplicate invariant %s", w.text)
		}
		p.s.Proves = append(p.s.Proves, w.text)
	}
}

// nextIfAny consumes the next word, if there is one.
func (p *parser) nextIfAny() (w word, ok bool) {
	if len(p.words) == 0 {
		return w, false
	}
	return p.next("")
}

func (p *parser) parseTiers() {
	p.s.Tiers = nil
	for w, ok := p.next("S0, S1 or S3"); ok; w, ok = p.nextIfAny() {
		tier := Tier(w.text)
		switch {
		case !slices.Contains(allTiers, tier):
			p.fail(w, "invalid tier %q: must be S0, S1 or S3", w.text)
		case slices.Contains(p.s.Tiers, tier):
			p.fail(w, "duplicate tier %s", w.text)
		default:
			p.s.Tiers = append(p.s.Tiers, tier)
		}
	}
}

// knownTiers returns the simulator tiers that must support the scenario. It returns nil if
// the "tier" statement might have been misspelled.
func (p *parser) knownTiers() []Tier {
	if p.maybeMisspelled("tier") {
		return nil
	}
	return p.s.Tiers
}

// parseCount consumes an integer and checks that the value is in range. It returns 0 if the
// integer is missing or invalid.
func (p *parser) parseCount(what string, least, most int) int {
	w, ok := p.next(what)
	n, err := strconv.Atoi(w.text)
	if ok && (err != nil || n < least || n > most) {
		p.fail(w, "invalid value %q: %s must be between %d and %d", w.text, what, least, most)
		return 0
	}
	return n
}

func (p *parser) parseNodes() {
	p.s.Nodes = p.parseCount("the number of nodes", 1, 100)
	found := p.parseArgs(nodesArgs)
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
	if p.s.Proxied = found["proxied"] != ""; p.s.Proxied && !p.s.Embedded {
		p.fail(word{line: p.line}, "\"proxied\" requires the \"embedded\" argument")
	}
	p.s.Voters = int(found.number(nodesArgs, "voters"))
	if p.s.Nodes > 0 && p.s.Voters > p.s.Nodes {
		p.fail(word{line: p.line}, "voters=%d exceeds the number of nodes (%d)", p.s.Voters, p.s.Nodes)
	}
}

func (p *parser) parseClients() {
	begin, before := p.line, len(p.errors)
	crowd := ClientGroup{Count: p.parseCount("the number of clients", 1, 100000)}
	found := p.parseArgs(clientsArgs)
	crowd.Kind = found.get(clientsArgs, "kind")
	crowd.Channels = int(found.number(clientsArgs, "channels"))
	crowd.Each = int(found.number(clientsArgs, "each"))
	crowd.History = found["history"] != ""
	crowd.Keep = int(found.number(clientsArgs, "keep"))
	crowd.Publish = found.number(clientsArgs, "publish")
	crowd.Session = found.duration(clientsArgs, "session")
	crowd.State = int(found.number(clientsArgs, "state"))
	crowd.Update = found.number(clientsArgs, "update")
	crowd.Fresh = found.number(clientsArgs, "fresh")
	crowd.Region, crowd.Home, crowd.Shared = found["region"], found["home"], found["shared"] != ""
	switch {
	case len(p.errors) > before: // skip the checks that involve several arguments if any argument is invalid
	case crowd.Each > crowd.Channels:
		p.fail(word{line: begin}, "each=%d exceeds the number of channels (%d)", crowd.Each, crowd.Channels)
	case crowd.Keep > 0 && !crowd.History:
		p.fail(word{line: begin}, "keep=%d requires the \"history\" argument", crowd.Keep)
	case crowd.Update > 0 && crowd.State == 0:
		p.fail(word{line: begin}, "update=%s requires the \"state\" argument", formatRate(crowd.Update))
	case crowd.State > 0 && KindNamed(crowd.Kind).Hostile:
		p.fail(word{line: begin}, "clients of kind %q cannot watch state channels", crowd.Kind)
	case crowd.Fresh > 0 && KindNamed(crowd.Kind).Hostile:
		p.fail(word{line: begin}, "clients of kind %q cannot use fresh channels", crowd.Kind)
	default:
		p.checkGroupRegions(word{line: begin}, crowd)
	}
	p.s.Clients = append(p.s.Clients, crowd)
	p.atEnd = append(p.atEnd, func() {
		kind := KindNamed(crowd.Kind)
		for _, tier := range p.knownTiers() {
			if kind != nil && !slices.Contains(kind.Tiers, tier) {
				p.fail(word{line: begin}, "tier %s does not support client kind %q", tier, kind.Name)
			}
		}
	})
}

func (p *parser) parseApp() {
	found := p.parseArgs(appArgs)
	app := App{Rate: found.number(appArgs, "rate"), Size: int(found.number(appArgs, "size")), Channels: found.get(appArgs, "channels")}
	app.Answers = found.number(appArgs, "answers")
	if app.Confirm = found["confirm"] != ""; app.Confirm && app.Channels != "fire" {
		p.fail(word{line: p.line}, "\"confirm\" requires channels=fire")
	}
	if app.Channels == "all" {
		app.Channels = ""
	}
	p.s.Apps = append(p.s.Apps, app)
}

// linkEnd matches one side of a "link" statement: all hosts, all hosts of one type, or one
// node.
var linkEnd = regexp.MustCompile(`^(\*|client\*|node\*|nats|n[1-9][0-9]?)$`)

func (p *parser) parseLink() {
	link := Link{From: p.linkEnd(), To: "*"}
	if p.skip("<->") {
		link.To = p.linkEnd()
	}
	found := p.parseArgs(linkArgs)
	link.Latency, link.Jitter = found.duration(linkArgs, "latency"), found.duration(linkArgs, "jitter")
	link.Loss, link.Bandwidth = found.number(linkArgs, "loss"), int(found.number(linkArgs, "bandwidth"))
	p.s.Links = append(p.s.Links, link)
}

func (p *parser) linkEnd() string {
	w, ok := p.next("a link endpoint")
	if ok && !linkEnd.MatchString(w.text) {
		p.atEnd = append(p.atEnd, func() {
			if !slices.Contains(p.s.RegionNames(), w.text) && !p.maybeMisspelled("region") {
				p.fail(w, "invalid link endpoint %q: expected \"*\", \"client*\", \"node*\", \"nats\", a region or a node such as n1", w.text)
			}
		})
	}
	return w.text
}

func (p *parser) parseSet() {
	key, ok := p.next("a hawser.yml key")
	if !ok {
		return
	}
	value := p.restOfLine("a value")
	if value == "" {
		return
	}
	if p.s.Set == nil {
		p.s.Set = map[string]string{}
	}
	if _, again := p.s.Set[key.text]; again {
		p.fail(key, "%s is already set", key.text)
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

// limit matches a budget expression after spaces have been removed.
var limit = regexp.MustCompile(`^([a-z][a-z0-9_.]*)([<>]=)([0-9].*)$`)

func (p *parser) parseBudget() {
	if len(p.words) == 0 {
		p.fail(p.end(), "expected a metric and a limit, such as reconnect.p99 <= 2s")
		return
	}
	at := p.words[0]
	parts := limit.FindStringSubmatch(strings.ReplaceAll(p.restOfLine(""), " ", ""))
	if parts == nil {
		p.fail(at, "expected a metric and a limit, such as reconnect.p99 <= 2s")
		return
	}
	figure, sign, text := parts[1], parts[2], parts[3]
	value, canonical, unit, ok := parseLimit(text)
	if !ok {
		p.fail(at, "invalid limit %q: expected a number, a percentage or a duration such as 2s", text)
	} else if p.rules.Figure != nil {
		if own, err := p.rules.Figure(figure); err != nil {
			p.fail(at, "%v", err)
		} else if own != unit && value != 0 {
			p.fail(at, "invalid limit %q: the limit for %s must be %s", text, figure, map[string]string{"": "a plain number", "s": "a duration", "%": "a percentage"}[own])
		}
	}
	p.s.Budgets = append(p.s.Budgets, Budget{Line: p.line.number, Figure: figure, Limit: value, Text: figure + " " + sign + " " + canonical})
}

// parseLimit parses the limit in a "budget" statement and also returns the limit's unit:
// "", "%" or "s". A percentage is not converted to a fraction.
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
