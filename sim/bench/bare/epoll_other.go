//go:build !linux

package bare

import (
	"context"
	"errors"
	"io"
)

func ServeEpoll(context.Context, io.Writer) error {
	return errors.New("bench: --compare bare-epoll requires Linux; use bare-gws")
}
