package node

import (
	"context"

	"hawser/cluster/admin/api"
	"hawser/edge/backend/webhook"
	"hawser/edge/node/config"
	"hawser/proto/support/conditions"
)

// openWebhooks prepares the webhooks. Where no accounts are kept they have
// nothing to send.
func (n *Node) openWebhooks(cfg config.Config) error {
	j := n.journal()
	if j == nil || !n.host.real() {
		return nil
	}
	receivers, err := cfg.Receivers()
	if err != nil {
		return err
	}
	n.watchChannels(receivers)
	n.marks = j.OpenMarks()
	if len(receivers) > 0 {
		n.marks.Need()
	}
	n.webhooks = webhook.New(webhook.Deps{Node: n.member.Self, Leads: n.leader.IsHere, Journal: webhookJournal{Journal: j}, Marks: webhookMarks{Marks: n.marks},
		Condition: func(began, receiver string) webhook.Condition {
			return n.lasting.New(conditions.Kind{Began: began, Grace: conditions.DefaultGrace}, "webhook", receiver)
		}, Logger: n.lasting.Slog()}, receivers)
	return nil
}

// watchChannels has the journal record the channels that webhooks hear of.
func (n *Node) watchChannels(receivers []webhook.Receiver) {
	var patterns []string
	for _, r := range receivers {
		patterns = append(patterns, r.Channels...)
	}
	if len(patterns) > 0 || n.heldPatterns.Load() != nil {
		n.heldPatterns.Store(&patterns)
	}
}

func (n *Node) closeWebhooks() {
	if n.marks != nil {
		n.marks.Close()
	}
}

// reloadWebhooks takes over the receivers with their secrets.
func (n *Node) reloadWebhooks(c config.Config) error {
	if n.webhooks == nil {
		return nil
	}
	receivers, err := c.Receivers()
	if err != nil {
		return err
	}
	if len(receivers) > 0 {
		n.marks.Need()
	}
	n.watchChannels(receivers)
	n.webhooks.Reload(receivers)
	return nil
}

// webhookStates returns the receivers of events, for the console; none where none are sent.
func (n *Node) webhookStates(ctx context.Context) (*api.Webhooks, error) {
	if n.webhooks == nil {
		return new(api.Webhooks), nil
	}
	return webhookAdmin{Service: n.webhooks}.Webhooks(ctx)
}
