package wsconform

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"hawser/tests/testkit"
)

// Default values for the fields of Limits. They match hawser's defaults.
const (
	DefaultMaxMessageBytes = 64 << 10
	DefaultMaxFragments    = 1024
)

// Limits describes the largest messages that the server accepts. Conformance cases stay
// within these limits, and hostile inputs slightly exceed them.
type Limits struct {
	MaxMessageBytes int // the default is DefaultMaxMessageBytes; Autobahn's largest messages have 16 MiB
	MaxFragments    int // maximum number of frames per message; the default is DefaultMaxFragments
}

// withDefaults replaces zero fields with their defaults.
func (l Limits) withDefaults() Limits {
	if l.MaxMessageBytes == 0 {
		l.MaxMessageBytes = DefaultMaxMessageBytes
	}
	if l.MaxFragments == 0 {
		l.MaxFragments = DefaultMaxFragments
	}
	return l
}

// Suite runs the conformance cases against one server.
type Suite struct {
	Dial   Dial
	Offer  Offer // if nil, the compression cases are skipped
	Limits Limits

	// Patience is the timeout for a required response. The default is 10s. Increase it on a
	// busy machine.
	Patience time.Duration
	// FailFast is how long to wait for the server to reject input that it should reject
	// immediately. If this time passes, the test case continues and is rated NON-STRICT.
	// The default is 5s.
	FailFast time.Duration
	// Quiet is how long to wait when checking that the server does not send anything. The
	// default is 50ms. A longer period also catches a server that wrongly rejects valid
	// input after a delay.
	Quiet time.Duration
}

// Run calls Suite.Run with the default settings.
func Run(t *testing.T, dial Dial) Report {
	t.Helper()
	return Suite{Dial: dial}.Run(t)
}

// Run executes all test cases, reports an error for each NON-STRICT or FAILED result, and
// logs a summary. If testkit.Sampled returns true, it executes only every fifth case.
func (s Suite) Run(t *testing.T) Report {
	t.Helper()
	var cases []Case
	for i, c := range Cases() {
		if !testkit.Sampled() || i%5 == 0 {
			cases = append(cases, c)
		}
	}
	report := s.PlayAll(cases)
	for _, r := range report {
		if r.Behaviour == NonStrict || r.Behaviour == Failed {
			t.Errorf("%s: %s: %s: %s", r.Case.ID, r.Case.What, r.Behaviour, r.Reason)
		}
	}
	t.Log(report.Summary())
	return report
}

// atOnce is the number of cases that run concurrently. Most cases spend their time waiting.
const atOnce = 16

// PlayAll runs each case on its own connection. Cases 9.* generate heavy load and run
// sequentially. The others run in parallel, so Dial and Offer must be safe for concurrent
// use.
func (s Suite) PlayAll(cases []Case) Report {
	report := make(Report, len(cases))
	var playing sync.WaitGroup
	free := make(chan struct{}, atOnce)
	for i, c := range cases {
		if strings.HasPrefix(c.ID, "9.") {
			continue
		}
		free <- struct{}{}
		playing.Go(func() {
			report[i] = s.Play(c)
			<-free
		})
	}
	playing.Wait()
	for i, c := range cases {
		if strings.HasPrefix(c.ID, "9.") {
			report[i] = s.Play(c)
		}
	}
	return report
}

// Play runs one case on a new connection.
func (s Suite) Play(c Case) Result {
	if c.offer != "" && s.Offer == nil {
		c.Skip = "12.* and 13.*: compression is not enabled for this run"
	}
	if c.Skip != "" {
		return Result{Case: c, Behaviour: Skipped, Reason: c.Skip}
	}
	sc := c.script(s.Limits.withDefaults())
	r := Result{Case: c, Reduced: sc.reduced}
	conn, err := s.dial(c.offer)
	if err != nil {
		r.Behaviour, r.Reason = Failed, err.Error()
		return r
	}
	r.Behaviour, r.Reason = sc.play(conn, c.offer != "", s.waits())
	return r
}

// dial opens a connection. If the "offer" parameter is not empty, it also negotiates
// compression.
func (s Suite) dial(offer string) (net.Conn, error) {
	if offer == "" {
		return s.Dial()
	}
	conn, agreed, err := s.Offer(offer)
	if err != nil {
		return nil, err
	}
	if err := checkAgreed(agreed); err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}

// waits returns the suite's timeouts with defaults applied.
func (s Suite) waits() waits {
	w := waits{patience: s.Patience, failFast: s.FailFast, quiet: s.Quiet}
	if w.patience == 0 {
		w.patience = 10 * time.Second
	}
	if w.failFast == 0 {
		w.failFast = 5 * time.Second
	}
	if w.quiet == 0 {
		w.quiet = 50 * time.Millisecond
	}
	return w
}

// Report holds one result for each test case, in the order of the cases.
type Report []Result

// Count returns the number of cases with the given verdict.
func (r Report) Count(b Behaviour) int {
	n := 0
	for _, result := range r {
		if result.Behaviour == b {
			n++
		}
	}
	return n
}

// Summary returns a text whose first line gives the number of cases with each verdict. Each
// further line gives a reason why cases were skipped.
func (r Report) Summary() string {
	reduced := 0
	var skips []string
	for _, result := range r {
		if result.Reduced {
			reduced++
		}
		if result.Case.Skip != "" && !slices.Contains(skips, result.Case.Skip) {
			skips = append(skips, result.Case.Skip)
		}
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%d cases:", len(r))
	for _, behaviour := range []Behaviour{OK, NonStrict, Failed, Informational, Skipped} {
		fmt.Fprintf(&b, " %d %s,", r.Count(behaviour), behaviour)
	}
	fmt.Fprintf(&b, " %d reduced to fit the server's limits", reduced)
	for _, why := range skips {
		fmt.Fprintf(&b, "\nskipped: %s", why)
	}
	return b.String()
}

// Cases returns all cases in Autobahn's order.
func Cases() []Case {
	return slices.Concat(
		framingCases(), pingCases(), reservedBitCases(), opcodeCases(), fragmentCases(),
		utf8Cases(), closeCases(), limitCases(), autoFragmentCases(), deflateCases())
}

// fixed adapts a script for use in a Case when the script does not depend on the server's
// limits.
func fixed(s script) func(Limits) script { return func(Limits) script { return s } }

// number gives the cases consecutive IDs: prefix.1, prefix.2 and so on.
func number(prefix string, cases []Case) []Case {
	for i := range cases {
		cases[i].ID = fmt.Sprintf("%s.%d", prefix, i+1)
	}
	return cases
}
