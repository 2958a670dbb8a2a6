package client

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/lxzan/gws"

	"hawser/proto/codec"
	"hawser/tests/testkit"
)

// nested returns a JSON value that is nested n levels deep.
func nested(n int, inner string) string {
	return strings.Repeat("[", n) + inner + strings.Repeat("]", n)
}

// mostNested is the maximum nesting depth that encoding/json accepts. Older servers forward
// such data unchanged.
const mostNested = 10000

func TestDeepData(t *testing.T) {
	for _, data := range []string{nested(mostNested, ""), nested(mostNested-2, `{"a":"]\"deep","b":[1,2]}`), nested(20, ""), `"deep"`} {
		frame := fmt.Sprintf(`[{"publication":{"channel":"c","data":%[1]s}},{"direct":{"data":%[1]s}},{"id":1,"rpc":{"data":%[1]s}},`+
			`{"id":2,"history":{"publications":[{"channel":"c","data":1},{"channel":"c","data":%[1]s}]}}]`, data)
		messages, err := decodeServer(codec.JSON, []byte(frame))
		if err != nil || len(messages) != 4 {
			t.Errorf("%.30s…: got %d messages and %v", data, len(messages), err)
			continue
		}
		for i, payload := range payloadPointers(messages) {
			if got := string(*payload); got != data && got != "1" {
				t.Errorf("%.30s…: payload %d is %.30s…", data, i, got)
			}
		}
	}
	if _, err := decodeServer(codec.JSON, []byte(nested(mostNested+10, ""))); err == nil {
		t.Error("a frame that is no message is taken")
	}
}

func TestDeepDataKeepsTheConnection(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		f, got := newFake(t), make(chan int, 2)
		c := start(t, f, func(cfg *Config) { cfg.Protocol = JSON })
		connect(t, c)
		subscribe(t, c, "news", func(_ context.Context, p Publication) { got <- len(p.Data) })
		f.each(func(conn *fakeConn) {
			_ = conn.ws.WriteMessage(gws.OpcodeText, fmt.Appendf(nil, `{"publication":{"channel":"news","data":%s}}`, nested(mostNested, "")))
		})
		f.push("news", []byte("2"))
		pass(time.Second)
		if a, b := <-got, <-got; a != 2*mostNested || b != 1 || c.Stats().Attempts != 1 {
			t.Errorf("got %d and %d bytes over %d connections, want %d and 1 over one", a, b, c.Stats().Attempts, 2*mostNested)
		}
	})
}
