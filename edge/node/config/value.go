package config

import (
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"time"

	"hawser/proto/support/bytesize"
	"hawser/proto/support/channelrule"
	"hawser/proto/support/secret"
)

// Size is a number of bytes, written as 4096, 64KiB or 1MiB.
type Size = bytesize.Size

// Units of Size.
const (
	Byte = bytesize.Byte
	KiB  = bytesize.KiB
	MiB  = bytesize.MiB
	GiB  = bytesize.GiB
	TiB  = bytesize.TiB
	PiB  = bytesize.PiB
)

// Secret is a string that prints as [hidden]. Use Reveal to get its value.
type Secret = secret.Text

const hidden = secret.Hidden

var errNotDuration = errors.New("must be a duration with a unit, such as 250ms, 10s, 2m or 24h")

// acceptsForever reports whether "forever" is a valid value of a field.
func acceptsForever(field reflect.StructField) bool {
	return strings.HasSuffix(field.Tag.Get("accepts"), channelrule.ForeverText)
}

func parseDuration(text string) (time.Duration, error) {
	text = strings.TrimSpace(text)
	if text == channelrule.ForeverText { // the range of every key but state_age excludes it
		return channelrule.Forever, nil
	}
	d, err := time.ParseDuration(text)
	if err == nil {
		return d, nil
	}
	if number, ok := strings.CutSuffix(text, "d"); ok {
		if days, err := strconv.ParseUint(number, 10, 16); err == nil {
			return 0, fmt.Errorf("days are not supported as a unit; use %dh instead", days*24)
		}
	}
	return 0, errNotDuration
}
