package actors

import (
	"slices"
	"strings"
	"testing"

	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/channelrule"
)

// TestBytesWhereTheRuleSaysSo verifies that JSON clients receive base64 data on a channel
// whose rule sets Bytes. It checks live delivery, history pages, and recovery from both
// memory and the broker.
func TestBytesWhereTheRuleSaysSo(t *testing.T) {
	w := newWorld(t, func(c *Config) {
		c.Rules = []Rule{{Pattern: "sensor.*", Subscribe: Allow, Data: channelrule.BytesData}, {Pattern: ">", Subscribe: Allow}}
	})
	for channel, want := range map[string]string{"sensor.a": `"data_base64":"MTE="`, "other": `"data":11`} {
		check := func(path string, publications int, frames []string) {
			t.Helper()
			if all := strings.Join(frames, "\n"); strings.Count(all, want) != publications || strings.Count(all, `"data`) != publications {
				t.Errorf("%s, %s: got %s, want %s %d times", channel, path, all, want, publications)
			}
		}
		stream := w.stream(channel)
		live := w.dial("").subscribe(channel)
		live.take()
		p := stream.publish(channel, 0)
		p.Data = []byte("11")
		w.system.Deliver("acme", channel, p.Seq, p.Data)
		w.settle()
		check("live", 1, live.take())
		back := w.dial("")
		back.say(subscribeSince(2, channel, at(0)))
		w.settle()
		check("from memory", 1, back.take())
		back.say(historyMessage(3, &clientv1.GetHistory{Channel: channel, Since: at(0)}), historyMessage(4, &clientv1.GetHistory{Channel: channel}))
		w.settle()
		check("pages", 2, back.take())
		w.forget()
		late := w.dial("")
		late.say(subscribeSince(2, channel, at(0)))
		w.settle()
		check("from the broker", 1, late.take())
	}
	// New rules apply to later publications.
	rules := slices.Clone(*w.system.config.rules.Load())
	rules[0].Data = channelrule.AutoData
	if err := w.system.SetRules(rules); err != nil {
		t.Fatal(err)
	}
	k := w.dial("").subscribe("sensor.b")
	k.take()
	w.system.Deliver("acme", "sensor.b", 0, []byte("11"))
	w.settle()
	if got := strings.Join(k.take(), ""); !strings.Contains(got, `"data":11`) {
		t.Errorf("after a reload: got %s, want data 11", got)
	}
	w.close()
}
