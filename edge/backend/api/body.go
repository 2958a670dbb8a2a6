package api

import (
	"context"
	"io"
	"net"
	"net/http"
)

const (
	// A body is read into blocks that grow with the bytes received, whatever its declared length.
	minBlockBytes, maxBlockBytes = 512, 64 << 10
	// envelopeBytes is the size of the prefix of a gRPC message.
	envelopeBytes = 5
	// maxDiscardBytes limits how much is read of a rejected body.
	maxDiscardBytes = 2 * MaxRequestBytes
)

// admitBody buffers the body of r for package connect, and waits for the memory to run the call. If the body
// cannot be read, package connect receives that error and reports it.
func admitBody(ctx context.Context, r *http.Request, claim *memoryClaim) error {
	blocks, size, err := bufferBody(r.Body, MaxRequestBytes+envelopeBytes, claim)
	switch {
	case err == errNoMemory:
		return err
	case err != nil:
		r.Body = failedBody{r.Body, err}
		return nil
	case isCompressed(r.Header):
		size = MaxRequestBytes // until Server.serveCall knows the size
	}
	r.Body = io.NopCloser(&blocks)
	return claim.awaitTurn(ctx, size)
}

func isCompressed(h http.Header) bool {
	return h.Get("Content-Encoding") == "gzip" || h.Get("Grpc-Encoding") == "gzip"
}

// bufferBody reads a body and charges it to the claim. The error is errNoMemory, an *http.MaxBytesError or
// the body's own error.
func bufferBody(body io.ReadCloser, limit int64, claim *memoryClaim) (blocks net.Buffers, size int, err error) {
	limited := http.MaxBytesReader(nil, body, limit)
	for err == nil {
		next := min(max(size, minBlockBytes), maxBlockBytes)
		err = claim.buffer(size + next)
		if err == nil {
			var block []byte
			block, err = readBlock(limited, next)
			blocks, size = append(blocks, block), size+len(block)
		}
	}
	if err == io.EOF {
		return blocks, size, nil
	}
	claim.release()
	// Many HTTP/1 clients read the response only after they have sent the whole request.
	_, _ = io.CopyN(io.Discard, body, maxDiscardBytes) // the call has already failed
	return nil, 0, err
}

// readBlock reads up to size bytes. Unlike io.ReadFull, it distinguishes a short body from a truncated one.
func readBlock(r io.Reader, size int) (block []byte, err error) {
	block = make([]byte, 0, size)
	for len(block) < size && err == nil {
		var n int
		n, err = r.Read(block[len(block):size])
		block = block[:len(block)+n]
	}
	return block, err
}
