package config

import (
	"reflect"
	"slices"

	"hawser/edge/protocols/module"
	"hawser/proto/names"
)

// This file connects the sections of the client protocols to the rest of the configuration.

// Protocols returns the sections of the client protocols. They point into c.
func (c *Config) Protocols() []module.Section { return sectionsOf[module.Section](c) }

// sectionsOf returns the protocols' sections that implement T.
func sectionsOf[T any](c *Config) (all []T) {
	v := reflect.ValueOf(c).Elem()
	for i := range v.NumField() {
		if s, ok := v.Field(i).Addr().Interface().(T); ok {
			all = append(all, s)
		}
	}
	return all
}

// ProtocolSummaries describes the effects of each protocol's section.
func (c Config) ProtocolSummaries() []module.Summary {
	return mapItems(c.Protocols(), module.Section.Summarize)
}

func (c Config) anyProtocol(has func(module.Summary) bool) bool {
	return slices.ContainsFunc(c.ProtocolSummaries(), has)
}

// hasCommonName reports whether applications use the key's name for their own purposes.
func (k Key) hasCommonName() bool {
	s, ok := reflect.New(reflect.TypeFor[Config]().Field(k.index[0]).Type).Interface().(module.Section)
	return ok && s.Summarize().HasCommonKeys
}

// protocolItem returns an empty item if t is a protocol's list of mappings, and nil otherwise.
func protocolItem(t reflect.Type) module.Item {
	if t.Kind() != reflect.Slice {
		return nil
	}
	item, _ := reflect.Zero(t.Elem()).Interface().(module.Item)
	return item
}

// Surroundings returns the settings of other sections that a protocol may depend on.
func (c Config) Surroundings() module.Surroundings {
	n := module.Surroundings{
		Rules:       c.Rules(),
		Origins:     c.Edge.Origins,
		IsLocal:     IsLocal(c.Edge.Listen),
		HMACSecrets: []Secret{c.Auth.HMACSecret, c.Auth.HMACPrevious},
		Webhooks:    mapItems(c.Webhooks, func(w Webhook) string { return w.Name }),
	}
	if c.NATS.URL == "" {
		n.MaxPayload = natsPayload
	}
	return n
}

// protocolWebhooks returns the names and URLs of the protocols' webhooks.
func (c Config) protocolWebhooks() (all []Webhook) {
	for _, s := range sectionsOf[module.WebhookSource](&c) {
		for _, r := range s.Webhooks() {
			all = append(all, Webhook{Name: r.Name, URL: r.URL})
		}
	}
	return all
}

func (k *checker) checkProtocols(c Config) {
	adapter := &protocolChecker{checker: k, canSendWebhooks: c.canSendWebhooks(), webhooks: len(c.Webhooks)}
	for _, s := range c.Protocols() {
		s.Check(adapter, c.Surroundings())
	}
}

// protocolChecker implements module.Checker.
type protocolChecker struct {
	*checker
	canSendWebhooks bool
	webhooks        int // the number of webhooks so far
}

func (k *protocolChecker) Fail(key string, value any, reason string, args ...any) {
	k.fail(key, value, reason, args...)
}

func (k *protocolChecker) CheckTags(item any, prefix string) {
	k.checkTags(reflect.ValueOf(item), prefix)
}

func (k *protocolChecker) CheckEnum(key, value string, words []string) {
	k.checkEnum(key, reflect.ValueOf(value), words)
}

func (k *protocolChecker) CheckPattern(key, pattern string) {
	if names.CheckPattern(pattern) != nil {
		k.fail(key, pattern, channelPatternSyntax)
	}
}

func (k *protocolChecker) CheckWebhook(key, url string) bool {
	k.webhooks++
	switch {
	case !isWebhookURL(url):
		k.fail(key, url, webhookURLSyntax)
	case !k.canSendWebhooks:
		k.fail(key, url, webhookNeedsJournal)
	case k.webhooks > maxWebhooks:
		k.fail(key, url, "exceeds the limit of %d webhooks, which includes the webhooks section", maxWebhooks)
	default:
		return true
	}
	return false
}
