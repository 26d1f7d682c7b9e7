//go:build linux

// Command linkemud runs an emulated switch for the benchmark in artifacts/bench. It needs root.
//
//	linkemud -ports 5 -seed 1
//
// It creates the tap devices tap0 to tap4 and prints "ok". Each line on standard input is a
// linkemu.Link as JSON, with times in nanoseconds. The command applies it and prints "ok" again.
// It exits at the end of its input.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"

	"github.com/starling-swarm/starling/cmd/internal/linkemu"
)

func main() {
	ports := flag.Int("ports", 2, "number of tap devices")
	seed := flag.Uint64("seed", 1, "seed for jitter, loss and fades")
	flag.Parse()

	s := linkemu.NewSwitch(*seed)
	ctx, stop := context.WithCancelCause(context.Background())
	go func() { stop(control(s, *ports, os.Stdin, os.Stdout)) }()
	err := s.Run(ctx)
	if err == nil {
		err = context.Cause(ctx)
	}
	if !errors.Is(err, context.Canceled) {
		fmt.Fprintln(os.Stderr, "linkemud:", err)
		os.Exit(1)
	}
}

func control(s *linkemu.Switch, ports int, in io.Reader, out io.Writer) error {
	for port := range ports {
		if err := s.Attach(port, fmt.Sprintf("tap%d", port)); err != nil {
			return err
		}
	}
	links := json.NewDecoder(in)
	links.DisallowUnknownFields()
	for {
		if _, err := fmt.Fprintln(out, "ok"); err != nil {
			return err
		}
		var l linkemu.Link
		if err := links.Decode(&l); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return fmt.Errorf("read a link from standard input: %w", err)
		}
		if err := s.SetLink(l); err != nil {
			return err
		}
	}
}
