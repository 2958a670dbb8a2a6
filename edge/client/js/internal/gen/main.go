// Command gen generates the JavaScript SDK's table of close causes from proto/cause, and the
// types of its backend client from the OpenAPI document. Run it from the module root:
//
//	go run ./edge/client/js/internal/gen
package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"

	"hawser/proto/cause"
)

// target is the output file, relative to the module root.
const target = "edge/client/js/src/causes.ts"

func main() {
	if err := generate(); err != nil {
		fmt.Fprintln(os.Stderr, "gen:", err)
		os.Exit(1)
	}
}

func generate() error {
	source, err := os.ReadFile(apiSource)
	if err != nil {
		return fmt.Errorf("must be run from the module root: %w", err)
	}
	var causes, api bytes.Buffer
	write(&causes)
	if err := writeAPI(&api, source); err != nil {
		return err
	}
	return errors.Join(os.WriteFile(target, causes.Bytes(), 0o644), os.WriteFile(apiTarget, api.Bytes(), 0o644))
}

const head = `// Generated from proto/cause by edge/client/js/internal/gen; do not edit.

/**
 * What a client does after a close: ` + "`retry`" + ` with full jitter, ` + "`token`" + ` for a
 * retry with a fresh token, ` + "`stop`" + ` until a person or the app changes something.
 */
export type Advice = "retry" | "token" | "stop";

/** One reason for which a connection ends. */
export interface Cause {
  /** Short constant name, as in hawser's metrics. */
  readonly name: string;
  readonly advice: Advice;
  /** For people: what happened and what to do. */
  readonly sentence: string;
}

/** The close table, by WebSocket close code. */
export const causes: Readonly<Record<number, Cause>> = {
`

// write writes the generated TypeScript to w.
func write(w io.Writer) {
	fmt.Fprint(w, head)
	for _, row := range cause.All() {
		if row.Code >= cause.NodeLost {
			continue // these codes appear only in server-side records; clients never see them
		}
		fmt.Fprintf(w, "  %d: { name: %s, advice: %s, sentence: %s },\n", row.Code,
			strconv.Quote(row.Name), strconv.Quote(string(row.Advice)), strconv.Quote(row.Sentence))
	}
	fmt.Fprint(w, "};\n")
}
