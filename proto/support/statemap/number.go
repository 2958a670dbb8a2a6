package statemap

import (
	"bytes"
	"encoding/json"
	"errors"
	"strconv"
)

// maxNumberBytes limits the text of a number in an increment, and thus the work of parsing it.
const maxNumberBytes = 64

var (
	errNotNumber = errors.New("its value is not a number")
	errOverflow  = errors.New("the sum is out of range")
)

// addNumbers returns the sum of two JSON values. The sum of two integers is exact, and all three must
// fit in 64 bits. Other numbers are added in double precision, as in JavaScript.
func addNumbers(a, b []byte) ([]byte, error) {
	if len(a) > maxNumberBytes || len(b) > maxNumberBytes {
		return nil, errNotNumber
	}
	first, second := string(bytes.TrimSpace(a)), string(bytes.TrimSpace(b))
	x, errX := strconv.ParseFloat(first, 64)
	y, errY := strconv.ParseFloat(second, 64)
	if errX != nil || errY != nil {
		return nil, errNotNumber
	}
	if bytes.ContainsAny(a, ".eE") || bytes.ContainsAny(b, ".eE") {
		sum, err := json.Marshal(x + y)
		if err != nil {
			return nil, errOverflow
		}
		return sum, nil
	}
	i, errX := strconv.ParseInt(first, 10, 64)
	j, errY := strconv.ParseInt(second, 10, 64)
	if errX != nil || errY != nil || (i+j > i) != (j > 0) {
		return nil, errOverflow
	}
	return strconv.AppendInt(nil, i+j, 10), nil
}
