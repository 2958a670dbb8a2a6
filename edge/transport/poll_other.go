//go:build !linux

package transport

import (
	"errors"

	"hawser/edge/transport/admission"
)

// pollSupported says that this system has the poll engine.
const pollSupported = false

func newPollEngine(Config, *admission.Admission, Deps, *guests) (Engine, error) {
	return nil, errors.ErrUnsupported
}
