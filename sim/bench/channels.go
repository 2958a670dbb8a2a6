package bench

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"
)

// maxPrivateChannels is the upper limit for --channels. It is below hawser's default limit on
// the subscriptions of a connection.
const maxPrivateChannels = 100

// channelOptions holds the flags that describe the channels of a scenario.
type channelOptions struct {
	private int    // number of additional channels of each client, which no other client uses
	history string // where hawser stores history: "file" or "memory"; empty for no history
}

func (c *channelOptions) addFlags(cmd *cobra.Command) {
	cmd.Flags().IntVar(&c.private, "channels", 0,
		"number of additional channels that each client subscribes to and that no other client uses")
	cmd.Flags().StringVar(&c.history, "history", "",
		"enable history for all channels, with this storage: file or memory; Centrifugo always uses memory")
}

func (o options) validateChannels() error {
	usesMinimalServer := o.other != "" || o.products.bun != ""
	switch c := o.channels; {
	case c.private < 0 || c.private > maxPrivateChannels:
		return fmt.Errorf("--channels %d: must be between 0 and %d", c.private, maxPrivateChannels)
	case c.history != "" && c.history != "file" && c.history != "memory":
		return fmt.Errorf("--history %q: must be file or memory", c.history)
	case c.history != "" && !o.spawn:
		return errors.New("--history requires --spawn; a running server uses its own channel rules")
	case c != channelOptions{} && usesMinimalServer:
		return errors.New("--channels and --history cannot be used with --compare or --bun, " +
			"because those servers do not support them")
	}
	return nil
}

// hawserFlags returns the flags that override the channel rule of server.OpenToAll.
func (c channelOptions) hawserFlags() []string {
	if c.history == "" {
		return nil
	}
	return []string{
		"--channels=[{pattern: '>', subscribe: allow, publish: allow, publish_to: channel, " +
			"class: history, storage: " + c.history + "}]",
	}
}

// centrifugoRule returns Centrifugo's channel options, with hawser's default retention.
func (c channelOptions) centrifugoRule() map[string]any {
	if c.history == "" {
		return map[string]any{}
	}
	return map[string]any{"history_size": 256, "history_ttl": "24h", "force_recovery": true}
}

// handleSubscribed subscribes to the peer's next private channel. After the last one, the peer
// is ready, and further calls do nothing.
func (p *peer) handleSubscribed() {
	l := p.loop
	if p.phase >= ready {
		return
	}
	if p.private == l.swarm.privateChannels {
		p.phase = ready
		l.recordJoined(p)
		return
	}
	p.private++
	channel, id := fmt.Sprintf("bench.private.%d-%d", p.index, p.private), uint32(100+p.private)
	l.send(p, l.opcode, p.dialect().encodeSubscribe(id, channel))
}
