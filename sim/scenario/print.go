package scenario

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"hawser/proto/textfile"
)

// String returns the scenario in canonical form, without comments. Parsing the result
// yields an equal scenario, except for line numbers.
func (s *Scenario) String() string {
	var b strings.Builder
	put := func(statement string, words ...string) {
		b.WriteString(statement)
		for _, w := range words {
			if w != "" {
				b.WriteString(" " + w)
			}
		}
		b.WriteString("\n")
	}
	put("scenario", s.Name)
	if s.Promise != "" {
		put("promise", s.Promise)
	}
	if len(s.Proves) > 0 {
		put("proves", s.Proves...)
	}
	put("tier", toStrings(s.Tiers)...)
	nodes := []string{fmt.Sprint(s.Nodes), formatArg("zones", strings.Join(s.Zones, ",")), formatArg("voters", nonZero(s.Voters)),
		formatFlag("embedded", s.Embedded), formatFlag("proxied", s.Proxied)}
	if len(s.Regions) == 0 {
		put("nodes", nodes...)
	}
	for _, r := range s.Regions {
		put("region", r.Name, fmt.Sprint("nodes=", r.Nodes))
	}
	for _, c := range s.Clients {
		put("clients", c.statementWords()...)
	}
	for _, a := range s.Apps {
		put("app", "rate="+formatRate(a.Rate), "size="+formatBytes(a.Size), formatArg("channels", a.Channels),
			formatArg("answers", rateOrEmpty(a.Answers)), formatFlag("confirm", a.Confirm))
	}
	for _, l := range s.Links {
		put("link", l.statementWords()...)
	}
	for _, key := range slices.Sorted(maps.Keys(s.Set)) {
		put("set", key, s.Set[key])
	}
	for _, step := range s.Steps {
		put(step.String())
	}
	if r := s.Random; r != nil {
		put("random", formatArg("faults", strings.Join(r.Verbs, ",")), "rate="+formatRate(r.Rate))
	}
	if s.Heal > 0 {
		put("heal", textfile.Duration(s.Heal))
	}
	put("length", textfile.Duration(s.Length))
	put("settle", textfile.Duration(s.Settle))
	for _, budget := range s.Budgets {
		put("budget", budget.Text)
	}
	return b.String()
}

func toStrings[T ~string](all []T) []string {
	words := make([]string, len(all))
	for i, one := range all {
		words[i] = string(one)
	}
	return words
}

// formatArg returns "name=value", or "" if value is empty.
func formatArg(name, value string) string {
	if value == "" {
		return ""
	}
	return name + "=" + value
}

// formatFlag returns the name of a flag, or "" if the flag is not set.
func formatFlag(name string, set bool) string {
	if !set {
		return ""
	}
	return name
}

func nonZero(n int) string {
	if n == 0 {
		return ""
	}
	return fmt.Sprint(n)
}

func rateOrEmpty(rate float64) string {
	if rate == 0 {
		return ""
	}
	return formatRate(rate)
}

func durationOrEmpty(d time.Duration) string {
	if d == 0 {
		return ""
	}
	return textfile.Duration(d)
}

func (c ClientGroup) statementWords() []string {
	words := []string{fmt.Sprint(c.Count), "kind=" + c.Kind, fmt.Sprint("channels=", c.Channels), fmt.Sprint("each=", c.Each)}
	if c.History {
		words = append(words, "history")
	}
	if c.Keep > 0 {
		words = append(words, fmt.Sprint("keep=", c.Keep))
	}
	if c.Shared {
		words = append(words, "shared")
	}
	return append(words, formatArg("home", c.Home), formatArg("region", c.Region), formatArg("publish", rateOrEmpty(c.Publish)), formatArg("session", durationOrEmpty(c.Session)),
		formatArg("state", nonZero(c.State)), formatArg("update", rateOrEmpty(c.Update)), formatArg("fresh", rateOrEmpty(c.Fresh)))
}

func (l Link) statementWords() []string {
	words := []string{l.From}
	if l.To != "*" {
		words = append(words, "<->", l.To)
	}
	words = append(words, formatArg("latency", durationOrEmpty(l.Latency)), formatArg("jitter", durationOrEmpty(l.Jitter)))
	if l.Loss > 0 {
		words = append(words, "loss="+formatShare(l.Loss))
	}
	if l.Bandwidth > 0 {
		words = append(words, "bandwidth="+formatBytes(l.Bandwidth))
	}
	return words
}

// String returns the step as a line of a scenario file.
func (s *Step) String() string {
	when := "at " + textfile.Duration(s.At)
	switch {
	case s.Every > 0 && s.Every == s.At:
		when = "every " + textfile.Duration(s.Every)
	case s.Every > 0:
		when += " every " + textfile.Duration(s.Every)
	}
	if s.Jitter > 0 {
		when += "~" + textfile.Duration(s.Jitter)
	}
	text := when + " " + s.Words()
	if s.Chance != 1 {
		text += " p=" + formatShare(s.Chance)
	}
	return text
}

// Words returns the step's verb, targets, duration and arguments, without its time or
// probability.
func (s *Step) Words() string {
	words := append([]string{s.Verb}, s.Target...)
	if len(s.Other) > 0 {
		arrow := "<->"
		if s.OneWay {
			arrow = "->"
		}
		words = append(append(words, arrow), s.Other...)
	}
	if s.For > 0 {
		words = append(words, "for", textfile.Duration(s.For))
	}
	if verb := VerbNamed(s.Verb); verb != nil {
		for _, arg := range verb.Args {
			switch value := s.Args[arg.Name]; {
			case value == "" || value == arg.Default:
			case arg.Kind == Flag:
				words = append(words, arg.Name)
			default:
				words = append(words, arg.Name+"="+value)
			}
		}
	}
	return strings.Join(words, " ")
}
