package tags

import (
	"fmt"
	"math/big"
	"math/rand/v2"
	"testing"
)

// TestDecimalAgainstBigRat compares the ordering of decimals with math/big, using random
// numbers from a fixed seed.
func TestDecimalAgainstBigRat(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	digits := func() (text string) {
		for range 1 + r.IntN(3) {
			text += string("0019"[r.IntN(4)])
		}
		return text
	}
	number := func() (string, decimal, *big.Rat) {
		text := []string{"", "-", "+"}[r.IntN(3)] + digits() + []string{"", "." + digits()}[r.IntN(2)] + []string{"", fmt.Sprint("e", r.IntN(7)-3)}[r.IntN(2)]
		d, ok := parseDecimal(text)
		if !ok {
			t.Fatalf("%s was not parsed", text)
		}
		exact, _ := new(big.Rat).SetString(text)
		return text, d, exact
	}
	for range 20_000 {
		textA, a, exactA := number()
		textB, b, exactB := number()
		if got, want := a.compare(b), exactA.Cmp(exactB); got != want {
			t.Fatalf("compare(%s, %s): got %d, want %d", textA, textB, got, want)
		}
	}
}
