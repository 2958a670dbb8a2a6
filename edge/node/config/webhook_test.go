package config

import (
	"strings"
	"testing"
	"time"

	"hawser/edge/backend/webhook"
)

// TestWebhookErrors verifies that the error for each mistake gives the line and the fix.
func TestWebhookErrors(t *testing.T) {
	secret := webhook.NewSecret()
	for line, want := range map[string]string{
		"{name: a, url: 'https://app.example'}":                                                       "webhooks[0].secrets \"\": required unless secrets_file is set; generate a secret with hawser token webhook",
		"{name: a, url: 'https://app.example', secrets: [hunter2]}":                                   "webhooks[0].secrets [hidden]: must be whsec_",
		"{name: a, url: app.example, secrets: [" + secret + "]}":                                      "webhooks[0].url app.example: must be an https:// or http:// URL with a host",
		"{name: a b, url: 'https://app.example', secrets: [" + secret + "]}":                          "webhooks[0].name a b: must consist of 1 to 64 letters",
		"{name: a, url: 'https://app.example', secrets: [" + secret + "], event: [x]}":                `unknown key "event" (did you mean "events"?)`,
		"{name: a, url: 'https://app.example', secrets: [" + secret + "], events: [closed]}":          "webhooks[0].events closed: must be session.opened",
		"{name: a, url: 'https://app.example', secrets: [" + secret + "], batch: 101}":                "webhooks[0].batch 101: must be between 1 and 100",
		"{name: a, url: 'https://app.example', secrets_file: nowhere}":                                "nowhere: no such file",
		"{name: a, url: 'https://app.example', secrets: [" + secret + "], tenants: ['a b']}":          "webhooks[0].tenants a b: must consist of letters",
		"{name: a, url: 'https://app.example', secrets: [" + secret + "], events: [channel.vacated]}": "webhooks[0].channels \"\": must list at least one pattern",
	} {
		file := writeFile(t, "hawser.yml", "auth: {hmac_secret: "+goodSecret+"}\nwebhooks:\n  - "+line+"\n")
		_, err := Load(Sources{Base: Default(), File: file})
		if err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "hawser.yml:3: ") && !strings.Contains(want, "no such file") {
			t.Errorf("%s: got %v, want %q in line 3", line, err, want)
		}
		if err != nil && strings.Contains(err.Error(), "hunter2") {
			t.Errorf("the error has the secret: %v", err)
		}
	}
}

func TestWebhook(t *testing.T) {
	secret, older := webhook.NewSecret(), webhook.NewSecret()
	secrets := writeFile(t, "secrets", "# the older one\n"+older+"\n")
	file := writeFile(t, "hawser.yml", "auth: {hmac_secret: "+goodSecret+"}\nwebhooks:\n  - {name: a, url: 'http://app.example/x', secrets: ["+secret+"], secrets_file: "+secrets+", give_up: 200h}\n")
	c, err := Load(Sources{Base: Default(), File: file})
	if err != nil {
		t.Fatal(err)
	}
	all, err := c.Receivers()
	if err != nil || len(all) != 1 || len(all[0].Secrets) != 2 || all[0].Batch != 1 || all[0].GiveUp != 200*time.Hour {
		t.Errorf("got %+v, %v", all, err)
	}
	if text := strings.Join(c.Warnings(), "\n"); !strings.Contains(text, "webhook a does not use TLS") || !strings.Contains(text, "journal.age") {
		t.Errorf("warnings: %s", text)
	}
	c.Journal.Mode = JournalOff
	if err := c.Validate(); err == nil || !strings.Contains(err.Error(), "journal.mode to \"prefer\" or \"require\"") {
		t.Errorf("without a journal: %v", err)
	}
}
