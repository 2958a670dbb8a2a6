package tags

import (
	"maps"
	"strings"
	"testing"

	clientv1 "hawser/proto/client/v1"
)

func TestFilter(t *testing.T) {
	price := map[string]string{"symbol": "BTC-EUR", "price": "99.5", "region": "eu"}
	for _, c := range []struct {
		tag, is, values string
		want            bool
	}{
		{"region", In, "eu", true},
		{"region", In, "us,eu", true},
		{"region", In, "us", false},
		{"absent", In, "us", false},
		{"region", Not, "us", true},
		{"region", Not, "us,eu", false},
		{"absent", Not, "us", true},
		{"symbol", Prefix, "ETH,BTC", true},
		{"symbol", Prefix, "EUR", false},
		{"price", Less, "100", true},
		{"price", Less, "99.5", false},
		{"price", AtMost, "99.50", true},
		{"price", Greater, "99.5", false},
		{"price", Greater, "-1e3", true},
		{"price", AtLeast, "99.5", true},
		{"region", AtLeast, "0", false},
		{"absent", Less, "1", false},
	} {
		f, err := Compile([]*clientv1.Condition{{Tag: c.tag, Is: c.is, Values: strings.Split(c.values, ",")}})
		if err != nil || f.Fits(price) != c.want {
			t.Errorf("%s %s %s: fits %v, %v, want %v", c.tag, c.is, c.values, !c.want, err, c.want)
		}
	}
}

// TestFilterKey verifies that equivalent filters have the same key, so that they are
// evaluated only once.
func TestFilterKey(t *testing.T) {
	a := &clientv1.Condition{Tag: "a", Is: In, Values: []string{"2", "1", "2"}}
	b := &clientv1.Condition{Tag: "b", Is: Less, Values: []string{"1"}}
	one, err := Compile([]*clientv1.Condition{a, b})
	if err != nil {
		t.Fatal(err)
	}
	same, err := Compile([]*clientv1.Condition{b, {Tag: "a", Is: In, Values: []string{"1", "2"}}})
	if err != nil || one.Key() != same.Key() {
		t.Errorf("got %q and %q, %v", one.Key(), same.Key(), err)
	}
	if one.Fits(map[string]string{"a": "1"}) || !one.Fits(map[string]string{"a": "1", "b": "0"}) {
		t.Error("want all conditions to hold")
	}
	none, err := Compile(nil)
	if none != nil || err != nil || !none.Fits(nil) || none.Key() != "" {
		t.Errorf("no conditions: got %v, %v", none, err)
	}
}

func TestBadFilter(t *testing.T) {
	for want, c := range map[string]*clientv1.Condition{
		"unknown operator":        {Tag: "a", Is: "like", Values: []string{"1"}},
		"must be a single number": {Tag: "a", Is: Less, Values: []string{"x"}},
		"0 values":                {Tag: "a", Is: In},
		"letters":                 {Tag: "a b", Is: In, Values: []string{"1"}},
		"2100 bytes":              {Tag: "abcd", Is: In, Values: []string{strings.Repeat("x", 2096)}},
		"between 1 and 64":        {Tag: "", Is: In, Values: []string{"1"}},
	} {
		if _, err := Compile([]*clientv1.Condition{c}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: got %v, want %q", c, err, want)
		}
	}
}

func TestTags(t *testing.T) {
	all, err := Read([]byte(`{"region":"eu","price":42.10}`))
	if err != nil || !maps.Equal(all, map[string]string{"region": "eu", "price": "42.10"}) {
		t.Errorf("got %v, %v", all, err)
	}
	if got, want := string(Append(nil, all)), `{"price":"42.10","region":"eu"}`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	for _, bad := range []string{``, `[1]`, `{"a":[]}`, `{"a":{}}`, `{"":"x"}`, `{"a b":"x"}`, `{"a":"` + strings.Repeat("x", MaxBytes) + `"}`} {
		if all, err := Read([]byte(bad)); err == nil {
			t.Errorf("%.20s: got %v, want an error", bad, all)
		}
	}
}
