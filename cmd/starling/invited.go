package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/term"

	"github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/join"
)

// invited reads the invite that join was called with: the file, whose path is returned too,
// or the line of text, which a shell may have cut into words, or standard input for "-".
func (c *cli) invited(args []string) (i *join.Invite, file string, err error) {
	if len(args) == 1 && args[0] == "-" {
		i, err = c.pastedInvite()
		return i, "", err
	}
	if len(args) == 1 {
		data, err := bounded.ReadFile(args[0], "an invite", join.MaxInviteBytes)
		if err == nil {
			i, err = join.Parse(data)
			if errors.Is(err, io.ErrUnexpectedEOF) {
				return nil, "", problem(api.Usage, "copy the file from the laptop again", "%s: %v", args[0], err)
			}
			if err != nil {
				return nil, "", fmt.Errorf("%s: %w", args[0], err)
			}
			return i, args[0], nil
		}
		if looksLikeFile(args[0]) || errors.Is(err, bounded.ErrTooLarge) {
			return nil, "", fmt.Errorf("read the invite: %w", err)
		}
	}
	i, err = join.Parse([]byte(strings.Join(args, " ")))
	return i, "", repaste(err)
}

// repaste says what to do about a line of text that is no invite.
func repaste(err error) error {
	if err == nil {
		return nil
	}
	return problem(api.Usage, "copy the whole line again and put quotes around it, or paste it into: starling join -", "%v", err)
}

// looksLikeFile tells a path with a mistake in it from an invite as text, which has letters
// and digits alone and many of them.
func looksLikeFile(arg string) bool { return len(arg) < 40 || strings.ContainsAny(arg, "/.") }

// pastedInvite reads standard input: all of it, or at a terminal until the invite is whole.
func (c *cli) pastedInvite() (*join.Invite, error) {
	in := io.LimitReader(c.in, join.MaxInviteBytes+1)
	f, ok := c.in.(*os.File)
	if !ok || !term.IsTerminal(int(f.Fd())) {
		data, err := bounded.Read(in, "standard input", "an invite", join.MaxInviteBytes)
		if err != nil {
			return nil, fmt.Errorf("read the invite: %w", err)
		}
		i, err := join.Parse(data)
		return i, repaste(err)
	}
	fmt.Fprintln(c.err, "Paste or type the invite, then press Enter:")
	var text strings.Builder
	for lines := bufio.NewReader(in); ; {
		line, err := lines.ReadString('\n')
		text.WriteString(line)
		i, bad := join.Parse([]byte(text.String()))
		switch {
		case bad == nil:
			return i, nil
		case errors.Is(err, io.EOF), strings.TrimSpace(line) == "" && text.Len() > len(line):
			return nil, repaste(bad) // an empty line: there is no more
		case err != nil:
			return nil, fmt.Errorf("read the invite: %w", err)
		}
	}
}

// check finds flags of join that do not go together.
func (o *joinOptions) check() error {
	switch {
	case o.run && o.service:
		return usageError("--run keeps the node in this terminal, --service gives it to systemd: want one of them")
	case o.adopt != "" && !o.service:
		return problem(api.Usage, "sudo starling join FILE --service --adopt "+human.ShellQuote(o.adopt), "--adopt is about the node that --service sets up")
	case o.group != "" && !o.service:
		return problem(api.Usage, "write api_group: "+o.group+" in the node's configuration", "--group is about the node that --service sets up")
	}
	return nil
}
