//go:build slow

package browser

import "testing"

// TestConsoleForecast verifies that the overview draws the measured and expected load, and the capacity.
func TestConsoleForecast(t *testing.T) {
	t.Parallel()
	b, f := newBrowser(t), startFleet(t, nil)
	tab := b.Open("console", f.URL+"/console/")
	tab.Wait(id("forecast-text"), "probably between 2026-02-01 and 2026-02-11")
	tab.Wait(id("keys-forecast-connections"), "20,000capacity without one node")
	if lines := tab.Count("#forecast-curves .line"); lines != 5 {
		t.Errorf("got %d lines, want two in each chart and the capacity", lines)
	}
	tab.screenshot("forecast")
	tab.CheckProblems(nil)
}
