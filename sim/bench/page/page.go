package main

import (
	_ "embed"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"text/template"
	"time"

	"hawser/sim/bench"
)

//go:embed page.tmpl
var templates string

// The generated part of each file lies between these lines.
const (
	startMark = "<!-- Written by go run ./sim/bench/page. Edit page.tmpl instead. -->\n"
	endMark   = "<!-- End of the generated part. -->\n"
)

// A page is the data of the templates.
type page struct {
	Rounds   int
	Versions map[string]string

	measure func(command string, round int) (bench.Report, error)
}

// Run runs each benchmark command once for each round, and combines their results. The scenario "idle" has only
// one round, because it waits for minutes until the servers' memory is stable, and its results hardly vary.
func (p *page) Run(commands ...string) (*results, error) {
	r := &results{Command: strings.Join(commands, "\n")}
	for round := range p.Rounds {
		for _, command := range commands {
			if round > 0 && strings.HasPrefix(command, "hawser bench idle ") {
				continue
			}
			report, err := p.measure(command, round)
			if err != nil {
				return nil, err
			}
			r.Machine, r.runs = report.Machine, append(r.runs, report.Runs...)
		}
	}
	return r, r.check()
}

// App returns the results of the typical application.
func (p *page) App() (*results, error) {
	return p.Run("hawser bench app --centrifugo CENTRIFUGO --redis REDIS")
}

// Single returns the results of a single server.
func (p *page) Single() (*results, error) {
	const flags = " --spawn --tls --bun BUN --centrifugo CENTRIFUGO --conns 9000 --payload 100"
	return p.Run(
		"hawser bench idle"+flags,
		"hawser bench connect"+flags,
		"hawser bench fanout"+flags+" --bursts 1,16",
		"hawser bench echo"+flags,
	)
}

// Date returns the current date.
func (*page) Date() string { return time.Now().Format(time.DateOnly) }

// Processor returns the name of the CPU.
func (*page) Processor() string {
	info, _ := os.ReadFile("/proc/cpuinfo") // only Linux has this file
	if match := regexp.MustCompile(`model name\s*: (.*)`).FindSubmatch(info); match != nil {
		return string(match[1])
	}
	return "unknown model"
}

// write replaces the generated part of each file. It changes no file if a benchmark fails.
func (p *page) write(root string) error {
	all, err := template.New("").Parse(templates)
	if err != nil {
		return err
	}
	texts := make(map[string]string)
	for _, name := range []string{
		"deploy/manual/reference/benchmarks.md",
		"README.md",
		"deploy/manual/images/benchmarks.svg",
	} {
		path := filepath.Join(root, name)
		old, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		before, rest, _ := strings.Cut(string(old), startMark)
		_, after, ok := strings.Cut(rest, endMark)
		if !ok {
			return fmt.Errorf("%s lacks the lines that mark its generated part", name)
		}
		var part strings.Builder
		if err := all.ExecuteTemplate(&part, filepath.Base(name), p); err != nil {
			return err
		}
		texts[path] = before + startMark + part.String() + "\n" + endMark + after
	}
	for path, text := range texts {
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			return err
		}
	}
	return nil
}
