package centrifugoconfig

import "strings"

// noteUnsupported names a remedy for each feature that an application may depend on and that hawser lacks.
func (t *translation) noteUnsupported() {
	client, enabled := t.path("client.", "client_"), t.path(".enabled", "")
	t.blockIfSet("hawser always verifies the signature of a token; sign the tokens with centrifugo.token_secret",
		client+"insecure_skip_token_signature_verify")
	t.blockIfSet("not supported; add a connect proxy that receives the header and returns the user",
		client+"user_id_http_header")
	for _, transport := range []string{"sse", "http_stream", "webtransport", "sockjs"} {
		t.blockIfSet("this transport is not supported; make sure that all clients try WebSocket", transport+enabled)
	}
	for _, transport := range []string{"uni_sse", "uni_http_stream", "uni_websocket", "uni_grpc"} {
		t.blockIfSet(
			"unidirectional transports are not supported; use a Centrifugo client library or hawser's event streams",
			transport+enabled,
		)
	}
	t.blockIfSet("not supported; make the backend call the HTTP API", "grpc_api"+enabled)
	t.requireDefault(t.path("websocket.", "websocket_")+"handler_prefix", "/connection/websocket",
		"change the clients' URL or rewrite the path in a reverse proxy")
	t.requireDefault(t.path("http_api.", "api_")+"handler_prefix", "/api",
		"change the backend's URL or rewrite the path in a reverse proxy")
	t.blockIfSet("not supported; make the backend send the header X-Centrifugo-Error-Mode: transport",
		t.path("http_api.", "api_")+"error_mode")
	t.noteConsumers()
}

// noteConsumers adds one note for each consumer, instead of one for each of its options.
func (t *translation) noteConsumers() {
	for _, prefix := range t.items("consumers") {
		isEnabled := t.flag(prefix + "enabled")
		if !isEnabled && !t.isV6 {
			isEnabled = !t.flag(prefix + "disabled")
		}
		switch item := strings.TrimSuffix(prefix, "."); {
		case !isEnabled:
		case t.text(prefix+"type") == "postgresql":
			t.block(item, "hawser does not read Centrifugo's outbox table, so its rows are not published; "+
				`set outbox.url and outbox.tenants, and add the trigger from "Move from Centrifugo" in the manual`)
		default:
			t.block(item, "this consumer is not supported, so its messages are not published; "+
				"publish through the HTTP API, NATS or hawser's PostgreSQL outbox")
		}
		for _, path := range t.under(prefix) {
			t.read[path] = true
		}
	}
}
