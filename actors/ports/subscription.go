package ports

// SubscriptionVerifier verifies subscription tokens. An Authenticator may optionally
// implement it. If the Authenticator does not, all subscription tokens are rejected.
type SubscriptionVerifier interface {
	// VerifySubscription checks that a token allows the user to subscribe to the channel.
	// The user is empty for an anonymous client. Like Authenticator.Verify, it never blocks
	// and calls done exactly once. Only the times of the identity are used.
	VerifySubscription(tenant, user, channel, token string, done func(Identity, error))
}
