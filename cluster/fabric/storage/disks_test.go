package storage

import (
	"testing"
	"time"

	"hawser/cluster/fabric/embedded"
)

func TestPausingNeedsMajorityOfReplicas(t *testing.T) {
	var d Disks
	start, excess := time.Now(), map[string]int{"three": 3}
	for i, step := range []struct {
		report diskReport
		after  time.Duration
		want   bool
	}{
		{diskReport{Node: "a", Excess: excess}, 0, false},
		{diskReport{Node: "a", Excess: excess}, 0, false},
		{diskReport{Node: "b", Excess: excess}, 0, true},
		{diskReport{Node: "b"}, 0, false},
		{diskReport{Node: "c", Stopped: true}, 0, true},
		{diskReport{Node: "a", Excess: excess}, 4 * time.Second, false}, // the report of c has expired
		{diskReport{Node: "a", Stopped: true}, 4 * time.Second, false},
		{diskReport{Node: "b", Stopped: true}, 4 * time.Second, false}, // writers get ErrDiskFull instead
	} {
		step.report.at = start.Add(step.after)
		d.record(&step.report)
		if d.IsPaused("three") != step.want || d.IsPaused("other") {
			t.Errorf("step %d: got paused %v, want %v for one stream", i, *d.paused.Load(), step.want)
		}
	}
}

func TestStreamsHaveNoOwnerWithoutHistory(t *testing.T) {
	if got := new(Disks).OwnerOf("HW_hw_JOURNAL"); got != "" {
		t.Errorf("got owner %q for the journal", got)
	}
}

func TestPausedOwnerIncludesNewStreams(t *testing.T) {
	var d Disks
	full := embedded.Footprint{Stream: "HW_a+noisy+1", Owner: "+noisy", Replicas: 1, Excess: embedded.OwnerFillsLowDisk}
	d.record(newDiskReport("a", &embedded.Storage{Streams: []embedded.Footprint{full}}, time.Now()))
	for stream, want := range map[string]bool{
		"HW_a+noisy+1": true,
		"HW_b+noisy+2": true,
		"HW_a+acme+3":  false,
		"HW_a":         false,
	} {
		if got := d.IsPaused(stream); got != want {
			t.Errorf("%s: got paused %v, want %v", stream, got, want)
		}
	}
}
