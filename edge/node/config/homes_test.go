package config

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
)

func loadInRegion(t *testing.T, region, rules string) (Config, error) {
	t.Helper()
	text := "auth: {allow_anonymous: true}\nchannels: [" + rules + "]\n"
	if region != "" {
		text += "region: {name: " + region + ", secret: " + strings.Repeat("s", 40) + "}\n"
	}
	return Load(Sources{Base: Default(), File: writeFile(t, "hawser.yml", text)})
}

func TestHomeErrors(t *testing.T) {
	for _, c := range []struct{ region, keys, want string }{
		{"east", "class: history, shared: true", "must name the region that stores the channels"},
		{"east", "class: state, shared: true", "must name the region that stores the channels"},
		{"east", "class: history, home_generation: 1", "must not be set without home"},
		{"east", "class: history, home: west, shared: false", "shared: must not be false if home is set"},
		{"east", "home: east", `use "shared: true" for channels without history`},
		{"east", "class: history, home: 'no such name'", "must be the region.name of a region"},
		{"", "class: history, home: east", "must not be set unless region.name is set"},
	} {
		if _, err := loadInRegion(t, c.region, "{pattern: a, subscribe: allow, "+c.keys+"}"); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: got %v, want %q", c.keys, err, c.want)
		}
	}
}

func TestOnlyTheHomeHasAStream(t *testing.T) {
	const rules = "{pattern: 'a.>', subscribe: allow, class: history, home: east, home_generation: 2}, {pattern: '>', subscribe: allow, class: history}"
	for region, isHome := range map[string]bool{"east": true, "west": false} {
		c, err := loadInRegion(t, region, rules)
		if err != nil {
			t.Fatal(err)
		}
		classes := c.Classes()
		if len(classes) != 2 || classes[0].HasStream() != isHome || classes[0].Home != "east" || classes[0].HomeGeneration != 2 || !c.Rules()[0].Shared {
			t.Errorf("%s: got the classes %+v", region, classes)
		}
	}
}

func TestWithHomesOf(t *testing.T) {
	load := func(keys string) Config {
		t.Helper()
		c, err := loadInRegion(t, "east", "{pattern: 'a.>', subscribe: allow, "+keys+"}")
		if err != nil {
			t.Fatal(err)
		}
		return c.Resolve()
	}
	for _, c := range []struct {
		before, after, want string
		otherChange         bool
	}{
		{"class: history, home: east", "class: history, home: east", "", false},
		{"class: history, home: east", "class: history, home: west, home_generation: 1", "channels[].home channels[].home_generation", false},
		{"class: state, home: west", "class: state, home: west, home_generation: 1", "channels[].home_generation", false},
		{"class: history", "class: history, home: west", "channels[].home", false},
		{"class: history, home: west", "class: history", "channels[].home", false},
		{"class: history, home: east", "class: state, home: west", "channels[].home", true},
	} {
		before := load(c.before)
		rest, keys := load(c.after).WithHomesOf(before.Channels)
		otherChange := !reflect.DeepEqual(before.Streams(), rest.Streams()) || !slices.Equal(before.Sharing(), rest.Sharing())
		if got := strings.Join(keys, " "); got != c.want || otherChange != c.otherChange {
			t.Errorf("from %q to %q: got the keys %q, and another change: %v", c.before, c.after, got, otherChange)
		}
	}
}
