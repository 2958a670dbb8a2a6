package previous

// A correction is a test of the previous release that must fail, because it expects a wrong or unsafe result.
type correction struct {
	dir     string
	test    string // full name of the innermost test or subtest that fails
	message string // part of the failure's output
	reason  string // why the old result was wrong, or what users gain from the change
}

// corrections lists the expected failures. Any other failure is a break, which must be repaired in
// the product. CHANGELOG.md must have the upgrade step for each entry that can break a program.
// Empty the list when harness.Previous changes.
var corrections = []correction{
	{
		dir: "tests/messaging", test: "TestTokenGrants", message: "new token does not grant this subscription",
		reason: "a subscription outlived the grant that a new token had withdrawn",
	},
	{
		dir: "edge/client/python", test: "TestNode/channels", message: "test_token_demand_has_a_duration",
		reason: "a logout expired while the tokens that it had revoked were still valid, so for_ms is now ignored",
	},
	{
		dir: "tests/protocols", test: "TestCentrifugo/raw/subscription_tokens", message: `"expires":true`,
		reason: "a subscription outlived its token, so the reply now tells the client when to renew it",
	},
	{
		dir: "tests/protocols", test: "TestPusherAPI", message: "set public_channels for the app",
		reason: "without channel rules, every client could read every channel",
	},
	{dir: "tests/protocols", test: "TestCentrifugo/raw/offset_0", message: `"pub":{"data":1,`, reason: recoveredInReply},
	{dir: "tests/protocols", test: "TestQuietChannels", message: `"data":"missed"`, reason: recoveredInReply},
	{dir: "tests/protocols", test: "TestTrustAcrossProtocols/publications", message: `"data":17`, reason: recoveredInReply},
}

const recoveredInReply = "hasRecoveredPublications was always false, because the subscribe reply had no publications"
