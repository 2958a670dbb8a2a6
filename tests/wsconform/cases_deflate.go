package wsconform

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// This file contains section 12 (compression) and section 13 (compression parameters). Both
// require Suite.Offer.

const (
	// deflateTrips and deflateBytes limit the data sent per case. Autobahn's 1,000 messages
	// of up to 128 KiB would take an hour.
	deflateTrips = 20
	deflateBytes = 64 << 10
	// deflateRoom is a margin in bytes for incompressible data, which grows when it is
	// compressed. Each stored block of up to 64 KiB adds 5 bytes (RFC 1951 §3.2.4), and the
	// encoder may use smaller blocks.
	deflateRoom = 64
)

// These are the extension offers of the Autobahn client. That client always allows the
// server to disable context takeover and to choose a smaller window.
const (
	plainOffer     = "permessage-deflate; client_no_context_takeover; client_max_window_bits"
	noContextOffer = plainOffer + "; server_no_context_takeover"
)

// deflateSizes defines the 18 cases in each group by message size and compressed fragment
// size. A fragment size of 0 means a single frame.
var deflateSizes = []struct{ message, fragment int }{
	{16, 0}, {64, 0}, {256, 0}, {1 << 10, 0}, {4 << 10, 0}, {8 << 10, 0}, {16 << 10, 0}, {32 << 10, 0}, {64 << 10, 0}, {128 << 10, 0},
	{8 << 10, 256}, {16 << 10, 256}, {32 << 10, 256}, {64 << 10, 256}, {128 << 10, 256},
	{128 << 10, 1 << 10}, {128 << 10, 4 << 10}, {128 << 10, 32 << 10},
}

// corpus is the source data for the messages in a group.
type corpus struct {
	what string
	op   byte
	make func() string
}

// corpora replace the data files that Autobahn sends.
var corpora = []corpus{
	{"JSON", text, jsonCorpus},
	{"a bitmap", bin, bitmapCorpus},
	{"prose with umlauts", text, proseCorpus},
	{"HTML", text, htmlCorpus},
	{"incompressible bytes", bin, noiseCorpus},
}

// deflateCases returns cases 12.*, with one group per corpus, and 13.*, with one group per
// extension offer.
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

// cases returns one group of cases for the corpus.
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

// script returns a script that sends messages of n bytes and waits for each echo. The
// parameter named "wanted" is the size that Autobahn would use.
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

// cut returns data[from:to]. For text, it replaces any partial characters at the ends.
func cut(op byte, data string, from, to int) string {
	if op == text {
		return strings.ToValidUTF8(data[from:to], "?")
	}
	return data[from:to]
}

// compressed builds a compressed message in fragments of the given size. Only the first
// fragment has RSV1 set (RFC 7692 §6.1).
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

// corpusBytes is the minimum size of a corpus.
const corpusBytes = 160 << 10

// generateCorpus returns a function that builds a corpus by calling line with increasing
// line numbers.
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
