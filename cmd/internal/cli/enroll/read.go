package enroll

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/term"

	"github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/join"
)

// ReadInvite reads the invite that a command's arguments specify. The arguments are the path of a file, a
// text invite, or "-" for standard input. A shell may have split a text invite into several
// arguments. For a file, ReadInvite also returns the path.
func ReadInvite(c *cli.Env, args []string) (i *join.Invite, file string, err error) {
	if len(args) == 1 && args[0] == "-" {
		i, err = pastedInvite(c)
		return i, "", err
	}
	if len(args) == 1 {
		data, err := bounded.ReadFile(args[0], "an invite", join.MaxInviteBytes)
		if err == nil {
			i, err = join.Parse(data)
			if errors.Is(err, io.ErrUnexpectedEOF) {
				return nil, "", problem.New(api.Usage, "copy the file from the laptop again", "%s: %v", args[0], err)
			}
			if err != nil {
				return nil, "", fmt.Errorf("%s: %w", args[0], err)
			}
			return i, args[0], nil
		}
		if LooksLikeFile(args[0]) || errors.Is(err, bounded.ErrTooLarge) {
			return nil, "", fmt.Errorf("read the invite: %w", err)
		}
	}
	i, err = join.Parse([]byte(strings.Join(args, " ")))
	return i, "", withPasteHint(err)
}

// withPasteHint adds a hint to the parse error of a text invite. It returns nil if err is nil.
func withPasteHint(err error) error {
	if err == nil {
		return nil
	}
	return problem.New(api.Usage, "copy the whole line again and put quotes around it, or paste it into: starling join -", "%v", err)
}

// LooksLikeFile distinguishes a mistyped path from a text invite, which is long and alphanumeric.
func LooksLikeFile(arg string) bool { return len(arg) < 40 || strings.ContainsAny(arg, "/.") }

// pastedInvite reads an invite from standard input. On a terminal it stops as soon as the invite is
// complete.
func pastedInvite(c *cli.Env) (*join.Invite, error) {
	in := io.LimitReader(c.In, join.MaxInviteBytes+1)
	f, ok := c.In.(*os.File)
	if !ok || !term.IsTerminal(int(f.Fd())) {
		data, err := bounded.Read(in, "standard input", "an invite", join.MaxInviteBytes)
		if err != nil {
			return nil, fmt.Errorf("read the invite: %w", err)
		}
		i, err := join.Parse(data)
		return i, withPasteHint(err)
	}
	fmt.Fprintln(c.Err, "Paste or type the invite, then press Enter:")
	var text strings.Builder
	for lines := bufio.NewReader(in); ; {
		line, err := lines.ReadString('\n')
		text.WriteString(line)
		i, bad := join.Parse([]byte(text.String()))
		switch {
		case bad == nil:
			return i, nil
		case errors.Is(err, io.EOF), strings.TrimSpace(line) == "" && text.Len() > len(line):
			return nil, withPasteHint(bad) // EOF or an empty line ends the input
		case err != nil:
			return nil, fmt.Errorf("read the invite: %w", err)
		}
	}
}
