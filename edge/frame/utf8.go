package frame

import (
	"encoding/binary"
	"math/bits"
)

// textState is the state of an incremental UTF-8 validator. The zero value is the initial
// state.
type textState struct {
	need   uint8 // continuation bytes remaining in the current character
	lo, hi uint8 // valid range of the next byte, if s.need is nonzero
}

// highBits selects the top bit of each byte in a word. These bits are all zero for ASCII.
const highBits = 0x8080808080808080

// scan validates masked text and returns the index of the first invalid byte, or len(p) if
// there is none. The low byte of key must apply to p[0]. For unmasked text, key is 0.
func (s *textState) scan(p []byte, key uint32) int {
	for i := 0; i < len(p); {
		if s.need == 0 {
			i += asciiPrefixLen(p[i:], rotateKey(key, i))
			i += multibytePrefixLen(p[i:], rotateKey(key, i))
			if i == len(p) {
				break
			}
		}
		if !s.step(p[i] ^ byte(rotateKey(key, i))) {
			return i
		}
		i++
	}
	return len(p)
}

// isComplete reports whether the text so far ends at a character boundary.
func (s *textState) isComplete() bool { return s.need == 0 }

// asciiPrefixLen returns the length of the ASCII prefix of the masked text p. It checks
// eight bytes at a time.
func asciiPrefixLen(p []byte, key uint32) int {
	wide := widenMaskKey(key)
	n := 0
	for len(p)-n >= 8 {
		word := (binary.LittleEndian.Uint64(p[n:]) ^ wide) & highBits
		if word != 0 {
			return n + bits.TrailingZeros64(word)/8
		}
		n += 8
	}
	for n < len(p) && (p[n]^byte(rotateKey(key, n)))&0x80 == 0 {
		n++
	}
	return n
}

// multibytePrefixLen returns the length of a prefix of p that consists of valid multibyte
// characters. It is a fast path that leaves the remaining cases to textState.step.
func multibytePrefixLen(p []byte, key uint32) int {
	n := 0
	for len(p)-n >= 4 {
		size := multibyteCharLen(binary.LittleEndian.Uint32(p[n:]) ^ rotateKey(key, n))
		if size == 0 {
			break
		}
		n += size
	}
	return n
}

// multibyteCharLen returns the length of the multibyte character in the low bytes of word,
// or 0 if it does not recognize a valid character. It applies the same ranges as
// textState.step, expressed as bit masks over the first two bytes.
func multibyteCharLen(word uint32) int {
	switch {
	case word&0xc0e0 == 0x80c0 && word&0x1e != 0:
		return 2
	case word&0xc0c0f0 == 0x8080e0 && word&0x200f != 0 && word&0x200f != 0x200d:
		return 3
	case word&0xc0c0c0f8 == 0x808080f0 && word&0x3007 != 0 && word&7 < 4:
		return 4 // this case excludes private-use plane 16, which textState.step handles
	}
	return 0
}

// rotateKey rotates a masking key by n payload bytes.
func rotateKey(key uint32, n int) uint32 { return bits.RotateLeft32(key, -8*(n&3)) }

// step consumes one byte and reports whether the text is still valid. The ranges come from
// table 3-7 of the Unicode standard and RFC 3629 §4. They reject overlong forms, surrogates
// and values above U+10FFFF as early as possible, at the second byte of a character.
func (s *textState) step(c byte) bool {
	if s.need > 0 {
		if c < s.lo || c > s.hi {
			return false
		}
		s.need--
		s.lo, s.hi = 0x80, 0xbf
		return true
	}
	s.lo, s.hi = 0x80, 0xbf
	switch {
	case c < 0x80:
		return true
	case c < 0xc2: // a continuation byte, or an overlong form of ASCII
		return false
	case c < 0xe0:
		s.need = 1
	case c < 0xf0:
		s.need = 2
	case c < 0xf5:
		s.need = 3
	default:
		return false
	}
	switch c { // these lead bytes restrict the range of the second byte
	case 0xe0:
		s.lo = 0xa0 // code points below U+0800 would be overlong
	case 0xed:
		s.hi = 0x9f // U+D800 to U+DFFF are surrogates
	case 0xf0:
		s.lo = 0x90 // code points below U+10000 would be overlong
	case 0xf4:
		s.hi = 0x8f // code points above U+10FFFF are out of range
	}
	return true
}
