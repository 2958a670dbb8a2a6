//go:build slow

package bench

import (
	"slices"
	"strings"
	"testing"
)

func TestAPI(t *testing.T) {
	t.Parallel()
	r, err := runBench(t, "api", "--tls", "--conns", "4", "--duration", "50ms")
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, run := range r.Runs {
		got = append(got, run.Target+" "+run.Case)
		wantValue(t, run, "publications_per_second", above)
		wantValue(t, run, "request_p50_ms", above)
		wantValue(t, run, "server_cpu_us_per_publication", known) // Linux measures CPU time in steps of 10 ms
	}
	if want := []string{"hawser 1", "hawser 100"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestAPIRefused verifies that a rejected publication ends the measurement and that the
// error includes the reason.
func TestAPIRefused(t *testing.T) {
	t.Parallel()
	target, err := openHawserAPI(t.Context(), testProgram, apiOptions{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(target.close)
	o := apiOptions{options: goodOptions()}
	o.conns = 1
	target.header = "Authorization: Bearer other"
	if _, err := target.measure(t.Context(), o, 1); err == nil || !strings.Contains(err.Error(), "no such key") {
		t.Errorf("wrong key: got %v", err)
	}
}
