package history

import (
	"testing"
	"time"

	"hawser/cluster/fabric/streams"
)

func TestAgeOfPurgeableData(t *testing.T) {
	// Each letter is a publication or a marker. The messages are an hour apart, and the last one is an hour old.
	for messages, wantHours := range map[string]int64{
		"":     0,
		"mm":   0,
		"pp":   2,
		"mmp":  3, // the markers of an earlier purge prove that no later purge has finished
		"ppm":  3, // an unfinished purge can be repeated without a loss
		"pmpp": 2, // its repeat would delete the publications that followed it
	} {
		var d purgeableData
		for i, kind := range messages {
			stored := time.Now().Add(time.Duration(i-len(messages)) * time.Hour)
			d.add([]streams.Message{{Marker: kind == 'm', Time: stored.Format(time.RFC3339Nano)}})
		}
		if got := d.ageMs() / time.Hour.Milliseconds(); got != wantHours {
			t.Errorf("%q: got %d hours, want %d", messages, got, wantHours)
		}
	}
}
