package bench

import (
	"strings"
	"testing"

	appapi "hawser/edge/backend/api"
)

func TestEveryMethodHasRows(t *testing.T) {
	inputs := map[string]map[string]bool{}
	for _, method := range append(appapi.Methods(), appapi.AppendMethod) {
		inputs[method] = map[string]bool{}
	}
	for _, row := range methodRows() {
		if inputs[row.method] == nil || inputs[row.method][row.input] {
			t.Fatalf("the row %s, %s is repeated or has an unknown method", row.method, row.input)
		}
		inputs[row.method][row.input] = true
	}
	for method, found := range inputs {
		if len(found) < 2 {
			t.Errorf("methodRows has %d rows for %s, want a small and a large input", len(found), method)
		}
	}
}

func TestMethodsTable(t *testing.T) {
	values := []Value{{"elapsed_p50_ms", 1.5}, {"server_cpu_ms_per_call", 0.25}, {"caller_cpu_ms_per_call", 0.1}}
	r := Report{Runs: []Run{
		{Target: "http", Scenario: "send", Case: "small", Values: values},
		{Target: "http", Scenario: "count", Case: "small", Values: values},
		{Target: peerColumn, Scenario: "count", Case: "small", Values: values},
		{Target: "http", Scenario: "send", Case: "large", Values: values},
	}}
	var out strings.Builder
	err := r.writeMethods(&out)
	const cell = " 1.50 (0.25 + 0.10)"
	want := "http centrifugo send, small" + cell + " - send, large" + cell + " - count, small" + cell + cell
	if got := strings.Join(strings.Fields(out.String()), " "); err != nil || !strings.HasSuffix(got, want) {
		t.Errorf("got %q and %v, want the end %q", got, err, want)
	}
}

func TestMethodsRefusals(t *testing.T) {
	for flag, o := range map[string]methodsOptions{
		"--calls": {},
		"--via":   {calls: 1, via: []string{"ruby"}},
		"--only":  {calls: 1, only: []string{"shout"}},
	} {
		if err := o.validate(); err == nil || !strings.Contains(err.Error(), flag) {
			t.Errorf("got %v, want an error about %s", err, flag)
		}
	}
}
