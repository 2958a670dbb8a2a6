package mergepatch

import (
	"hash/maphash"
	"slices"
)

// normalize returns a valid JSON value without whitespace or repeated names in its objects. Arrays
// keep their text, including the objects in them, because a patch can only replace them.
func normalize(data []byte) []byte {
	n := normalizer{scanner: scanner{data: data}, out: make([]byte, 0, len(data))}
	if n.copyValue() {
		return n.out
	}
	return (&scanner{data: data}).readValue().appendTo(n.out[:0])
}

var nameSeed = maphash.MakeSeed()

// A normalizer normalizes a value that has no repeated names, without building a tree.
type normalizer struct {
	scanner
	out   []byte
	names []uint64 // hashes of the names in the objects that are being copied
}

// copyValue copies the next value. It returns false if an object may have a repeated name.
func (n *normalizer) copyValue() bool {
	if n.peek() != '{' {
		n.out = append(n.out, n.readText()...)
		return true
	}
	first := len(n.names)
	n.out = append(n.out, '{')
	for quoted := n.nextName(); quoted != nil; quoted = n.nextName() {
		n.out = appendName(n.out, quoted)
		n.names = append(n.names, maphash.Bytes(nameSeed, unquote(quoted)))
		if !n.copyValue() {
			return false
		}
	}
	own := n.names[first:]
	n.out, n.names = append(n.out, '}'), n.names[:first]
	slices.Sort(own)
	return len(slices.Compact(own)) == len(own)
}

// appendName starts a member of the object that out ends with.
func appendName(out, quoted []byte) []byte {
	if out[len(out)-1] != '{' {
		out = append(out, ',')
	}
	return append(append(out, quoted...), ':')
}
