package subscriber

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"hawser/proto/codec"
)

// Raw is a client on the raw path RawPath. It is not in Kinds, because it needs ServeRawHook as its backend.
const Raw Kind = "raw"

// RawPath is the pattern of the path that Raw clients use.
const RawPath = "raw"

// ServeRawHook is the message hook for Raw clients. The first message names the channel. Each reply
// consists of the previous message, which is the context, and the current one.
func ServeRawHook(w http.ResponseWriter, r *http.Request) {
	var m struct{ Text, Context string }
	switch {
	case json.NewDecoder(r.Body).Decode(&m) != nil:
		w.WriteHeader(http.StatusServiceUnavailable)
	case m.Context == "":
		fmt.Fprintf(w, `{"subscribe":[%q],"context":"0","replies":[{"text":"subscribed"}]}`, m.Text)
	default:
		fmt.Fprintf(w, `{"context":%q,"replies":[{"text":"reply %s %[1]s"}]}`, m.Text, m.Context)
	}
}

// rawProtocol sends a numbered message for each publication, and expects each reply once and in order.
type rawProtocol struct {
	client         *Client
	sent, answered int
}

func (p *rawProtocol) path() string       { return "/ws/" + p.client.Tenant + "/" + RawPath }
func (*rawProtocol) wire() codec.Protocol { return codec.Pusher } // text frames without a subprotocol

func (p *rawProtocol) greet(send func([]byte)) {
	p.sent, p.answered = 0, 0
	send([]byte(p.client.Channel))
}

func (p *rawProtocol) handle(message []byte, send func([]byte)) bool {
	switch text := string(message); {
	case text == "subscribed":
		p.client.subscribed()
	case strings.HasPrefix(text, "reply "):
		p.answered++
		if want := fmt.Sprint("reply ", p.answered-1, p.answered); text != want {
			p.client.Account.Abandoned(fmt.Sprintf("the backend's reply is %q instead of %q", text, want))
			return false
		}
	case p.client.IsOnline(): // a publication may precede the confirmation
		p.client.Account.Received(message)
		p.sent++
		send([]byte(strconv.Itoa(p.sent)))
	}
	return true
}
