package message

import (
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/klauspost/compress/flate"
	"github.com/lxzan/gws"
)

// DeflateExtension is the only permessage-deflate configuration that the server accepts.
// Neither side retains compression context between messages, so connections can share
// compressed frames, and an idle connection does not need a compression window. A server
// may set both parameters even if the client did not offer them (RFC 7692 §7.1.1).
const DeflateExtension = "permessage-deflate; server_no_context_takeover; client_no_context_takeover"

// OffersDeflate reports whether the client made an acceptable permessage-deflate offer.
// Multiple offers are alternatives (RFC 7692 §5.1). An offer with a comma inside a quoted
// value is treated as invalid. This is harmless, because no valid parameter of this
// extension contains a comma.
func OffersDeflate(h http.Header) bool {
	for _, line := range h.Values("Sec-Websocket-Extensions") {
		for offer := range strings.SplitSeq(line, ",") {
			if acceptableOffer(offer) {
				return true
			}
		}
	}
	return false
}

// acceptableOffer reports whether the server can accept a permessage-deflate offer. RFC
// 7692 §7.1 requires declining an offer with an unknown, repeated or malformed parameter.
//
// An offer with server_max_window_bits is also declined, because each frame is compressed
// once for all clients with a single window size. The client_max_window_bits parameter does
// not require a response, because the server can decompress data with any window size.
func acceptableOffer(offer string) bool {
	parts := strings.Split(offer, ";")
	if !strings.EqualFold(strings.TrimSpace(parts[0]), "permessage-deflate") {
		return false
	}
	var seen []string
	for _, part := range parts[1:] {
		name, value, valued := strings.Cut(part, "=")
		name = strings.ToLower(strings.TrimSpace(name))
		known := false
		switch name {
		case "server_no_context_takeover", "client_no_context_takeover":
			known = !valued
		case "client_max_window_bits":
			known = !valued || validWindowBits(strings.TrimSpace(value))
		}
		if !known || slices.Contains(seen, name) {
			return false
		}
		seen = append(seen, name)
	}
	return true
}

// validWindowBits reports whether value is a number from 8 to 15 without leading zeros,
// optionally in quotes (RFC 7692 §7.1.2).
func validWindowBits(value string) bool {
	if n := len(value); n > 2 && value[0] == '"' && value[n-1] == '"' {
		value = value[1 : n-1]
	}
	n, err := strconv.Atoi(value)
	return err == nil && n >= 8 && n <= 15 && strconv.Itoa(n) == value
}

// deflateOption returns the compression settings for gws, which decompresses with a shared
// pool of readers. gws never compresses anything here, so the cheapest compression level is
// selected.
func deflateOption(enabled bool, inflaters int) gws.PermessageDeflate {
	return gws.PermessageDeflate{Enabled: enabled, Level: flate.HuffmanOnly, PoolSize: inflaters}
}
