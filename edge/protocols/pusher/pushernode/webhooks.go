package pushernode

import (
	"fmt"
	"slices"

	"hawser/edge/backend/webhook"
	"hawser/edge/protocols/module"
	"hawser/edge/protocols/pusher/pusherhook"
)

// checkWebhooks validates the webhook settings of the Pusher apps.
func (s *Section) checkWebhooks(k module.Checker, n module.Surroundings) {
	for i, app := range s.Apps {
		path := func(name string) string { return fmt.Sprintf("pusher.apps[%d].%s", i, name) }
		for _, name := range app.WebhookEvents {
			k.CheckEnum(path("webhook_events"), name, pusherhook.Events)
		}
		if app.WebhookURL == "" {
			if len(app.WebhookEvents) > 0 {
				k.Fail(path("webhook_url"), "", "is required because webhook_events is set")
			}
			continue
		}
		name := pusherhook.ReceiverName(app.ID)
		if k.CheckWebhook(path("webhook_url"), app.WebhookURL) && slices.Contains(n.Webhooks, name) {
			k.Fail(path("id"), app.ID, "the app's webhook is named %s, which is already used in the webhooks section; rename that webhook", name)
		}
	}
}

// Webhooks returns the names and URLs of the apps' webhooks.
func (s *Section) Webhooks() (all []webhook.Receiver) {
	for _, app := range s.Apps {
		if app.WebhookURL != "" {
			all = append(all, webhook.Receiver{Name: pusherhook.ReceiverName(app.ID), URL: app.WebhookURL})
		}
	}
	return all
}

// Receivers returns the webhooks of the Pusher apps.
func (s *Section) Receivers() (all []webhook.Receiver, err error) {
	if len(s.Webhooks()) == 0 {
		return nil, nil
	}
	apps, err := s.ReadApps()
	for i, app := range apps {
		if settings := s.Apps[i]; settings.WebhookURL != "" {
			all = append(all, pusherhook.NewReceiver(app, settings.WebhookURL, settings.WebhookEvents))
		}
	}
	return all, err
}
