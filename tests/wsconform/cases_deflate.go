package wsconform

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// This file contains section 12 (compression) and section 13 (compression parameters) of
// the Autobahn test suite. Both sections run only if Suite.Offer is set.

const (
	// deflateTrips and deflateBytes limit the data sent in each test case. Sending 1,000
	// messages of up to 128 KiB, as Autobahn does, would take an hour.
	deflateTrips = 20
	deflateBytes = 64 << 10
	// deflateRoom is a margin in bytes for incompressible data, which grows when it is
	// compressed. Each stored block of up to 64 KiB adds 5 bytes (RFC 1951 §3.2.4), and the
	// encoder may use smaller blocks.
	deflateRoom = 64
)

// These are the Sec-WebSocket-Extensions values that the Autobahn client offers. That
// client always allows the server to disable context takeover and to choose a smaller
// window.
const (
	plainOffer     = "permessage-deflate; client_no_context_takeover; client_max_window_bits"
	noContextOffer = plainOffer + "; server_no_context_takeover"
)

// deflateSizes lists the message size and the compressed fragment size for each of the 18
// test cases in a group. A fragment size of 0 means that the message is sent in a single
// frame.
var deflateSizes = []struct{ message, fragment int }{
	{16, 0}, {64, 0}, {256, 0}, {1 << 10, 0}, {4 << 10, 0}, {8 << 10, 0}, {16 << 10, 0}, {32 << 10, 0}, {64 << 10, 0}, {128 << 10, 0},
	{8 << 10, 256}, {16 << 10, 256}, {32 << 10, 256}, {64 << 10, 256}, {128 << 10, 256},
	{128 << 10, 1 << 10}, {128 << 10, 4 << 10}, {128 << 10, 32 << 10},
}

// corpus is the data from which a group of compression test cases takes its messages.
type corpus struct {
	what string
	op   byte
	make func() string
}

// corpora lists the generated data that is sent in place of Autobahn's data files.
var corpora = []corpus{
	{"JSON", text, jsonCorpus},
	{"a bitmap", bin, bitmapCorpus},
	{"prose with umlauts", text, proseCorpus},
	{"HTML", text, htmlCorpus},
	{"incompressible bytes", bin, noiseCorpus},
}

// deflateCases returns the compression test cases. Section 12 has a group of cases for each
// kind of data, and section 13 has a group for each extension offer.
func deflateCases() []Case {
	const declined = "13.3 to 13.6: server_max_window_bits is declined, RFC 7692 §7.1.2.1"
	var cases []Case
	for i, c := range corpora {
		cases = append(cases, number(fmt.Sprintf("12.%d", i+1), c.cases(plainOffer))...)
	}
	window := func(offer string, bits int) string { return fmt.Sprintf("%s; server_max_window_bits=%d", offer, bits) }
	for i, offer := range []string{plainOffer, noContextOffer, "", "", "", "",
		strings.Join([]string{window(noContextOffer, 9), noContextOffer, plainOffer}, ", ")} {
		list := corpora[0].cases(offer)
		if offer == "" {
			list = slices.Repeat([]Case{{What: "compressed messages with a smaller window", Skip: declined}}, len(deflateSizes))
		}
		cases = append(cases, number(fmt.Sprintf("13.%d", i+1), list)...)
	}
	return cases
}

// cases returns the group of test cases that send data from c.
func (c corpus) cases(offer string) []Case {
	var list []Case
	for _, size := range deflateSizes {
		list = append(list, Case{
			What:  fmt.Sprintf("compressed messages of %d bytes of %s in fragments of %d", size.message, c.what, size.fragment),
			offer: offer,
			script: func(l Limits) script {
				return c.script(min(size.message, l.MaxMessageBytes-deflateRoom), size.fragment, size.message)
			},
		})
	}
	return list
}

// script returns the steps for sending messages of n bytes and waiting for each echo. The
// "wanted" parameter is the message size that Autobahn would use.
func (c corpus) script(n, fragment, wanted int) script {
	data := c.make()
	s := script{reduced: n < wanted}
	for i := range min(deflateTrips, max(2, deflateBytes/n)) {
		at := i * n % (len(data) - n)
		payload := cut(c.op, data, at, at+n)
		s.steps = append(s.steps, send(compressed(c.op, payload, fragment)), await(i+1))
		s.want = append(s.want, event{op: c.op, data: payload})
	}
	return s
}

// cut returns data[from:to]. For a text message, it replaces any incomplete UTF-8
// characters at either end.
func cut(op byte, data string, from, to int) string {
	if op == text {
		return strings.ToValidUTF8(data[from:to], "?")
	}
	return data[from:to]
}

// compressed builds the frames of a deflated message, split into fragments of the given
// size. Only the first fragment has RSV1 set (RFC 7692 §6.1).
func compressed(op byte, payload string, size int) []byte {
	payload = deflate(payload)
	if size == 0 || size >= len(payload) {
		return frame(fin|rsv1|op, payload)
	}
	b := frame(rsv1|op, payload[:size])
	for payload = payload[size:]; len(payload) > size; payload = payload[size:] {
		b = append(b, frame(cont, payload[:size])...)
	}
	return append(b, frame(fin|cont, payload)...)
}

// corpusBytes is the minimum amount of data to generate for each kind of test content.
const corpusBytes = 160 << 10

// generateCorpus returns a function that builds test data by calling the "line" callback
// with increasing line numbers.
func generateCorpus(line func(r *rand.Rand, n int) string) func() string {
	return func() string {
		r := rand.New(rand.NewPCG(7, 7692))
		var b strings.Builder
		for n := 0; b.Len() < corpusBytes; n++ {
			b.WriteString(line(r, n))
		}
		return b.String()
	}
}

var (
	jsonCorpus = generateCorpus(func(r *rand.Rand, n int) string {
		return fmt.Sprintf(`{"id":%d,"user":"user-%d","score":%d,"tags":["alpha","beta"],"active":%t},`, n, r.IntN(500), r.IntN(1e6), n%3 == 0)
	})
	htmlCorpus = generateCorpus(func(r *rand.Rand, n int) string {
		return fmt.Sprintf("<tr class=\"row\"><td id=\"c%d\">%d</td><td><a href=\"/item/%d\">item</a></td></tr>\n", n, r.IntN(1e5), n)
	})
	words       = strings.Fields("habe nun ach Philosophie Juristerei und Medizin und leider auch Theologie durchaus studiert mit heißem Bemühn")
	proseCorpus = generateCorpus(func(r *rand.Rand, _ int) string {
		return words[r.IntN(len(words))] + " "
	})
	bitmapCorpus = generateCorpus(func(r *rand.Rand, n int) string { return string([]byte{byte(n >> 6), byte(n >> 7), byte(r.IntN(4))}) })
	noiseCorpus  = generateCorpus(func(r *rand.Rand, _ int) string { return string([]byte{byte(r.Uint32()), byte(r.Uint32())}) })
)
