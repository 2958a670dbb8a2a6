package component

import "hawser/edge/node/config"

// RuleFeed calls apply with the effective channel rules of c, including those that registered tenants
// imply, and returns its error. Until the feed is called again, it also calls apply whenever the tenants
// change these rules. The calls to apply do not overlap.
type RuleFeed func(c config.Config, apply func([]config.ChannelRule) error) error
