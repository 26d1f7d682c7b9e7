package releasebuild

import (
	"fmt"
	"path/filepath"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/node/operator"
)

// shownOmissions is the number of paths that the offer of an ignore file lists.
const shownOmissions = 10

// offerIgnoreFiles offers to write an ignore file for each directory that needs one, if a user can answer.
// It reports whether it has written any.
func (o *Flags) offerIgnoreFiles(c *cli.Env, images []operator.InspectedImage) (written bool, err error) {
	if !cli.Attended(c) || c.Yes {
		return false, nil
	}
	for _, image := range images {
		if o.staged.in(image.Path).source != "" || len(o.agents) > 0 { // not the user's directory
			continue
		}
		draft, err := image.Found.IgnoreDraft()
		if err != nil {
			return written, err
		}
		if draft == nil {
			continue
		}
		yes, err := offer(c, draft)
		if err != nil {
			return written, err
		}
		written = written || yes
	}
	return written, nil
}

func offer(c *cli.Env, draft *bundle.IgnoreDraft) (written bool, err error) {
	shown := draft.Omits[:min(len(draft.Omits), shownOmissions)]
	c.Note("%s contains files that robots probably should not receive:", filepath.Dir(draft.File))
	for _, p := range shown {
		c.Note("  %s", p)
	}
	if more := len(draft.Omits) - len(shown); more > 0 {
		c.Note("  and %d more", more)
	}
	switch yes, err := cli.Offer(c, "Write "+draft.File+" to leave them out?"); {
	case err != nil:
		return false, err
	case !yes:
		c.Hint("to ship all files without this question, create an empty file: touch %s", human.ShellQuote(draft.File))
		return false, nil
	}
	if err := durable.WriteFile(draft.File, []byte(draft.Text), 0o644); err != nil {
		return false, fmt.Errorf("%w; nothing was shipped, so make the directory writable or ship a copy of it", err)
	}
	c.Note("Wrote %s; add it to your repository", draft.File)
	return true, nil
}

// An Omission is a path of the input that the release does not contain.
type Omission struct {
	Image string `json:"image"`
	Path  string `json:"path"` // a directory ends in a slash
	// Reason is "ignored" if a .starlingignore file matches the path, and "stale_bytecode" for Python
	// bytecode that does not match its source.
	Reason string `json:"reason"`
}

// The values of Omission.Reason.
const (
	Ignored       = "ignored"
	StaleBytecode = "stale_bytecode"
)

func (v *CheckResult) omit(image, reason string, paths []string) {
	for _, p := range paths {
		v.Omitted = append(v.Omitted, Omission{image, p, reason})
	}
}
