package config

import (
	"errors"
	"maps"
	"strings"
	"testing"
	"time"

	"hawser/cluster/fabric/history"
	"hawser/proto/support/channelrule"
)

func TestStateRule(t *testing.T) {
	c := Dev()
	c.Channels = []ChannelRule{{
		Pattern:    "board:*",
		Subscribe:  Allow,
		Publish:    Allow,
		Class:      State,
		StateLease: time.Second,
		Replicas:   1,
	}}
	want := history.Class{Rule: channelrule.Rule{
		Pattern:    "board:*",
		Class:      channelrule.State,
		StateAge:   ruleDefaults.StateAge,
		StateBytes: ruleDefaults.StateBytes,
		StateLease: time.Second,
		Replicas:   1,
		Storage:    channelrule.OnFile,
	}}
	if err := c.Validate(); err != nil || c.Streams()[0] != want || c.Rules()[0].PublishTo != ToChannel {
		t.Errorf("got %v, %+v and %+v", err, c.Streams(), c.Rules())
	}
	for key, rule := range map[string]ChannelRule{
		"channels[0].class history": {Class: History, StateAge: time.Hour},
		"channels[0].class state":   {Class: State, HistoryAge: time.Hour},
		"channels[0].publish_to":    {Class: State, PublishTo: ToApp},
		"channels[0].state_bytes":   {Class: State, StateBytes: MiB},
		"reserved by":               {Class: State, StateBytes: 1 << 40},
	} {
		rule.Pattern, rule.Subscribe = ">", Allow
		c.Channels = []ChannelRule{rule}
		if err := c.Validate(); err == nil || !strings.Contains(err.Error(), key) {
			t.Errorf("got %v, want an error about %s", err, key)
		}
	}
}

func TestStateAgeForever(t *testing.T) {
	parse := func(options string) (Config, error) {
		c, err := ParseShared(`channels: [{pattern: "doc:*", subscribe: allow, `+options+`}]`, nil)
		whole := Dev()
		whole.Channels = c.Channels
		return c, errors.Join(err, whole.Validate())
	}
	kept, err := parse("class: state, state_age: forever")
	if err != nil || kept.Streams()[0].MaxAge() != channelrule.Forever {
		t.Fatalf("got %v and %+v, want a stream without a time limit", err, kept.Streams())
	}
	document, err := kept.Document()
	options := maps.Collect(kept.Rules()[0].Options)
	for _, text := range []string{document.Text, formatItems(kept.Channels), "state_age: " + options["state_age"]} {
		if err != nil || !strings.Contains(text, "state_age: forever") {
			t.Errorf("got %v and %q, want the word forever", err, text)
		}
	}
	limited, _ := parse("class: state, state_age: 720h")
	raised, lowered := kept.MoveWarnings(limited, nil), limited.MoveWarnings(kept, nil)
	if len(raised) != 0 || len(lowered) != 1 {
		t.Errorf("got the warnings %q and %q, want one only for the lower age", raised, lowered)
	}
	for options, want := range map[string]string{
		"class: state, state_age: 87601h":      "state_age 87601h: must be between 2m and 87600h, or forever",
		"class: state, state_lease: forever":   "state_lease forever: must be between",
		"class: history, history_age: forever": "history_age forever: must be between",
	} {
		if _, err := parse(options); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// TestStateIsKeptByDefault reads the rules from a file and from stored settings, which hold them as written.
func TestStateIsKeptByDefault(t *testing.T) {
	for options, want := range map[string]time.Duration{
		"":                  channelrule.Forever,
		", state_age: 0":    channelrule.Forever,
		", state_age: 720h": 720 * time.Hour,
	} {
		text := `channels: [{pattern: "doc:*", subscribe: allow, class: state` + options + `}]`
		inFile, err := Load(Sources{Base: good(), File: writeFile(t, "hawser.yml", text)})
		if err != nil {
			t.Fatal(err)
		}
		document, err := inFile.Document()
		if err != nil {
			t.Fatal(err)
		}
		if hasAge := strings.Contains(document.Text, "state_age"); hasAge != (want != channelrule.Forever) {
			t.Errorf("%s is stored as %s", text, document.Text)
		}
		stored, err := good().WithDocument(document)
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range []Config{inFile, stored} {
			if got := c.Streams()[0].MaxAge(); got != want {
				t.Errorf("%s: got the age %v, want %v", text, got, want)
			}
		}
	}
}

func TestStateAgeMessages(t *testing.T) {
	for options, want := range map[string]string{
		"storage: memory":                     "",
		"state_age: 720h":                     "",
		"state_age: forever":                  "",
		"state_age: 0":                        "",
		"state_age: never":                    `or "forever"`,
		"state_age: forever, storage: memory": "channels[1].state_age forever:",
	} {
		rules := "[{pattern: a, subscribe: allow}, {pattern: b, subscribe: allow, class: state, " + options + "}]"
		for _, s := range []Sources{
			{File: writeFile(t, "hawser.yml", "channels: "+rules)},
			{Environ: []string{"HAWSER_CHANNELS=" + rules}},
		} {
			var messages []string
			s.Base, s.Warn = good(), func(text string) { messages = append(messages, text) }
			c, err := Load(s)
			if err != nil {
				messages = append(messages, err.Error())
			}
			got := strings.Join(append(messages, c.Warnings()...), "\n")
			if !strings.Contains(got, want) || strings.Contains(got, "state_age") != (want != "") {
				t.Errorf("%s: got %q, want %q", options, got, want)
			}
		}
	}
}
