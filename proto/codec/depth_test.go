package codec

import (
	"strings"
	"testing"

	clientv1 "hawser/proto/client/v1"
)

func nested(open, inner, end string, depth int) string {
	return strings.Repeat(open, depth) + inner + strings.Repeat(end, depth)
}

func TestIsTooDeep(t *testing.T) {
	text := strings.Repeat("[", 200)
	for name, c := range map[string]struct {
		data string
		want bool
	}{
		"empty":              {"", false},
		"as deep as allowed": {nested("[", "1", "]", MaxDataDepth), false},
		"one more":           {nested("[", "1", "]", MaxDataDepth+1), true},
		"objects":            {nested(`{"a":`, "1", "}", MaxDataDepth+1), true},
		"both":               {nested(`[{"a":`, "1", "}]", MaxDataDepth/2+1), true},
		"side by side":       {"[" + strings.Repeat("[],", 500) + "1]", false},
		"in a text":          {`"` + text + `"`, false},
		"behind an escape":   {`["\"` + text + `","\\",{}]`, false},
		"no JSON":            {text, false},
		"10000":              {nested("[", "", "]", 10_000), true},
	} {
		if got := IsTooDeep([]byte(c.data)); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

// TestDeepDataIsText verifies that data that is nested too deeply is sent to JSON clients
// as a string, so that they do not have to parse it.
func TestDeepDataIsText(t *testing.T) {
	deep := []byte(nested("[", "", "]", MaxDataDepth+1))
	message := func(p *clientv1.Publication) *clientv1.ServerMessage {
		return &clientv1.ServerMessage{Id: 1, Body: &clientv1.ServerMessage_History{History: &clientv1.History{Publications: []*clientv1.Publication{p}}}}
	}
	got := string(AppendServer(nil, JSON, message(&clientv1.Publication{Data: deep, Sender: &clientv1.Sender{Claims: []byte(`{"a":` + string(deep) + `}`)}})))
	if want := `{"id":1,"history":{"publications":[{"data":"` + string(deep) + `","sender":{}}]}}`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	// Test the worst case, which is data of the maximum depth in a history page inside a
	// batch.
	most := []byte(nested("[", "", "]", MaxDataDepth))
	claims := []byte(nested(`{"a":`, "1", "}", MaxDataDepth))
	frame := "[" + string(AppendServer(nil, JSON, message(&clientv1.Publication{Data: most, Sender: &clientv1.Sender{Claims: claims}}))) + "]"
	if !strings.Contains(frame, string(most)+`,"sender":{"claims":`+string(claims)) || nestsBeyond([]byte(frame), 64) {
		t.Errorf("got %s, want data and claims as JSON, and no more than 64 levels", frame)
	}
	if !nestsBeyond([]byte(frame), 63) {
		t.Error("the frame has less than 64 levels: MaxDataDepth may be more")
	}
}
