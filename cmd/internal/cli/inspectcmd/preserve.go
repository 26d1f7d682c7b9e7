package inspectcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/incident"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/evidence"
	"github.com/starling-swarm/starling/node/operator"
)

// defaultWait is how long to retry a robot that has stopped responding. It is long enough for a
// reboot.
const defaultWait = 3 * time.Minute

// NewPreserve returns "starling preserve".
func NewPreserve(c *cli.Env) *cobra.Command {
	var check, root string
	p := &preservation{c: c}
	cmd := &cobra.Command{
		Use:   "preserve [NODE]",
		Short: "After an accident: keep all that a robot knows, signed, in one file",
		Long: `Write one zip file with what a robot ran and who released it, its history, its whole
logs and its metrics of a fortnight, all signed by the robot, and with what the operator's
node knows of it. SUMMARY.txt in it is for people. Nothing ever trims or replaces the
file. It may hold secrets, and only you can read it.

It works on the operator's laptop, and without NODE on the robot itself. If the robot is
off, or its link breaks for good, the file has what there is, says what is missing, and
the exit code is 11.

--check verifies such a file, without a swarm or a network.`,
		Example: `  starling preserve r07
  starling preserve r07 -o /media/stick/r07.zip --wait 1h
  starling preserve --check r07.zip`,
		Args:        cobra.MaximumNArgs(1),
		Annotations: cli.Endless,
		RunE: func(cmd *cobra.Command, args []string) error {
			switch checks := cmd.Flags().Changed("check"); {
			case checks && (len(args) > 0 || p.file != "" || p.wait != 0):
				return problem.Usage("--check only reads a file: it takes no NODE, -o or --wait")
			case checks:
				return checkPreserved(c, check, root)
			case root != "":
				return problem.Usage("--root goes with --check")
			case p.wait < 0:
				return problem.Usage("--wait: want a time above zero")
			case len(args) > 0:
				p.name = args[0]
			}
			err := p.run(cmd.Context())
			if err != nil && cmd.Context().Err() != nil {
				return problem.Ended(cmd.Context(), "it was ended before the file was whole: nothing was written")
			}
			return err
		},
	}
	f := cmd.Flags()
	f.StringVarP(&p.file, "out", "o", "", "the `file` to write, which must be new (default NODE-TIME.zip)")
	f.Var((*human.Flag)(&p.wait), "wait", "how long the robot may be silent: a `time` (default 3m; none for a robot that is off)")
	f.StringVar(&check, "check", "", "verify this `file`, and write nothing")
	f.StringVar(&root, "root", "", "with --check: the trust root, 64 hexadecimal digits (default that of the swarm here)")
	return cmd
}

// A preservation holds the state of one run of "starling preserve".
type preservation struct {
	c          *cli.Env
	name, file string
	wait       time.Duration
	v          *operator.Operator
	scratch    []*os.File
}

func (p *preservation) run(ctx context.Context) (err error) {
	if p.v, err = p.c.Connect(ctx); err != nil {
		return err
	}
	defer p.v.Client.Close()
	self := p.v.Status.Self
	if p.name == "" && self.Operator {
		return problem.New(api.Usage, "starling node ls", "name the robot: starling preserve NODE")
	}
	p.name = cmp.Or(p.name, string(self.ID))
	if !slices.ContainsFunc(p.v.Roster.Members, func(m member.Member) bool { return string(m.ID) == p.name }) {
		return fmt.Errorf("%w: %q", node.ErrNoMember, p.name)
	}
	if p.name != string(self.ID) && self.Role != member.Operator.String() {
		return fmt.Errorf("%w: logs may hold secrets, and a robot preserves only itself", node.ErrNotOperator)
	}
	p.file = cmp.Or(p.file, p.name+time.Now().UTC().Format("-20060102-150405.zip"))
	if _, err := os.Lstat(p.file); err == nil {
		return p.existsError()
	}
	defer func() {
		for _, f := range p.scratch {
			f.Close() // the file is already unlinked
		}
	}()
	all, err := p.collect(ctx)
	if err != nil {
		return err
	}
	var checked *incident.VerifiedArchive
	err = safefile.Replacing(p.file, safefile.PartPrefix, func() error {
		checked, err = p.write(all)
		return err
	})
	if err != nil {
		return err
	}
	printPreserved(p.c, p.file, checked, "")
	p.c.Hint("keep a copy elsewhere; to read it: unzip -p %s SUMMARY.txt", human.ShellQuote(p.file))
	if len(checked.Missing) == 0 {
		return nil
	}
	if !checked.SignedByNode {
		p.c.Hint("when %s is back, soon, for its logs rotate: starling preserve %s", p.name, p.name)
	}
	return problem.Outcome{Code: api.Partly}
}

func (p *preservation) existsError() error {
	return problem.New(api.Refused, "name a new file with -o", "%s is there already, and is never written over", p.file)
}

// collect fetches as much of the robot's files as possible, and then this node's records about the
// robot.
func (p *preservation) collect(ctx context.Context) (all incident.Collection, err error) {
	all = incident.Collection{Swarm: p.v.Status.Swarm, Member: p.name, Sign: func(list manifest.Digest) ([]byte, error) {
		signed, err := p.v.Client.Evidence(ctx, &node.EvidenceRequest{Seal: list.String()})
		if err != nil {
			return nil, err
		}
		return signed.Data, nil
	}}
	here := p.name == string(p.v.Status.Self.ID)
	if m := p.v.Roster.ByID(member.ID(p.name)); m == nil {
		all.Missing = []string{"everything from " + p.name + " itself: it is revoked, and cannot be asked"}
	} else {
		f, file, err := p.fetch(ctx, node.EvidenceRequest{Node: p.name}, p.wait > 0 || !here && isMemberOnline(ctx, p.v.Client, p.name))
		var disk *fs.PathError
		if err != nil && (here || file == nil || ctx.Err() != nil || problem.HasCode(err, api.Unreachable) || errors.As(err, &disk)) {
			return all, err
		}
		all.Robot, all.Key, all.RequestID = f.Stream(file), m.Key, f.RequestID
		if err != nil && f.Bytes == 0 {
			all.Missing = []string{"everything from " + p.name + " itself: " + api.ProblemOf(err).Reason}
		} else if err != nil {
			all.Missing = []string{fmt.Sprintf("the rest of the files of %s, after %s, and its signature: %s", p.name, human.FormatBytes(f.Bytes), api.ProblemOf(err).Reason)}
		}
	}
	if !here {
		f, file, err := p.fetch(ctx, node.EvidenceRequest{Of: p.name}, false)
		if err != nil {
			return all, err
		}
		all.Operator = f.Stream(file)
	}
	return all, nil
}

// fetch downloads the evidence that q requests into an unlinked temporary file in the archive's
// directory. If the queried machine stops responding, fetch retries. If the parameter expected is
// true, fetch also retries when the machine has not responded at all yet.
func (p *preservation) fetch(ctx context.Context, q node.EvidenceRequest, expected bool) (*incident.Download, *os.File, error) {
	file, err := p.temporary()
	if err != nil {
		return nil, nil, err
	}
	p.scratch = append(p.scratch, file)
	if err := os.Remove(file.Name()); err != nil {
		return nil, nil, err
	}
	bar, told, wait := p.c.StartProgress("preserve "+cmp.Or(q.Node, "what is known here")), false, cmp.Or(p.wait, defaultWait)
	defer bar.Done()
	f := &incident.Download{Call: p.v.Client.Evidence, Progress: func(done, total int64) {
		told = false
		bar.Update(done, total)
	}}
	f.ShouldRetry = func(err error, silent time.Duration, heard bool) bool {
		passing := problem.HasCode(err, api.Partly) && (heard || expected) || problem.HasCode(err, api.Refused, api.Unreachable) && (heard || p.wait > 0 && q.Node != "")
		if passing && silent < wait && !told {
			bar.Done()
			p.c.Note("%s; asking again for up to %s (--wait)", api.ProblemOf(err).Reason, human.FormatDuration(wait))
			told = true
		}
		return passing && silent < wait
	}
	return f, file, f.Run(ctx, file, q)
}

func (p *preservation) temporary() (*os.File, error) {
	f, err := os.CreateTemp(filepath.Dir(p.file), safefile.PartPrefix(filepath.Base(p.file))+"*")
	var failed *fs.PathError
	if errors.As(err, &failed) {
		err = fmt.Errorf("write %s: %w", p.file, failed.Err)
	}
	return f, err
}

// write writes, syncs and verifies the archive, and then gives it its final name. It fails if
// another file has taken that name meanwhile.
func (p *preservation) write(all incident.Collection) (*incident.VerifiedArchive, error) {
	f, err := p.temporary()
	if err != nil {
		return nil, err
	}
	defer os.Remove(f.Name()) //nolint:errcheck // it may have been renamed; else the next command sweeps it
	if err = incident.Write(f, all); err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return nil, err
	}
	checked, err := incident.Verify(f.Name())
	if err != nil {
		return nil, err
	}
	if err = os.Link(f.Name(), p.file); err != nil && !errors.Is(err, fs.ErrExist) { // FAT, as on USB sticks, has no hard links
		var claim *os.File
		if claim, err = os.OpenFile(p.file, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600); err == nil {
			err = errors.Join(claim.Close(), os.Rename(f.Name(), p.file))
		}
	}
	if errors.Is(err, fs.ErrExist) {
		return nil, p.existsError()
	}
	return checked, errors.Join(err, durable.SyncDir(filepath.Dir(p.file)))
}

// PreserveResult is the output of "starling preserve", for a file that has been verified.
type PreserveResult struct {
	Schema string `json:"schema"`
	File   string `json:"file"`
	incident.VerifiedArchive
}

func checkPreserved(c *cli.Env, file, root string) error {
	pin, err := c.TrustRoot(root)
	if err != nil {
		return err
	}
	checked, err := incident.Verify(file)
	switch {
	case errors.Is(err, incident.ErrNotPreserved):
		return problem.New(api.Usage, "look for the right file, or another copy", "%s is %v", file, err)
	case errors.Is(err, evidence.ErrDamaged):
		return problem.New(api.BadSignature, "do not rely on it; look for another copy", "%s is %v", file, err)
	case err != nil:
		return err
	case pin != nil && *pin != checked.Root:
		return problem.New(api.BadSignature, "if it is of another swarm that you know, name that one's root with --root", "%s is signed under trust root %s, not under %s", file, checked.Root, pin)
	}
	trusted := "nothing was changed; the keys are members' under trust root " + checked.Root.String()
	if pin == nil {
		trusted += ", which you must know to be the swarm's"
	}
	printPreserved(c, file, checked, trusted)
	return nil
}

// printPreserved prints what an archive contains and what is missing from it.
func printPreserved(c *cli.Env, file string, p *incident.VerifiedArchive, trusted string) {
	if c.JSON {
		c.PrintJSON(PreserveResult{"starling.preserved/v1", file, *p})
		return
	}
	c.Print("%s holds %s of swarm %s as of %s: %d files, %s", file, p.Node, p.Swarm, p.Time.Local().Format("2006-01-02 15:04:05 MST"), p.Files, human.FormatBytes(p.Bytes))
	switch {
	case !p.SignedByNode:
		c.Print("signed by %s, and NOT by %s", p.CollectedBy, p.Node)
	case p.CollectedBy == p.Node:
		c.Print("signed by %s", p.Node)
	default:
		c.Print("signed by %s and by %s", p.Node, p.CollectedBy)
	}
	c.Print("sha256 %x", p.Digest[:])
	if trusted != "" {
		c.Print("%s", trusted)
	}
	for _, m := range p.Missing {
		c.Print("%s missing: %s", c.Color(cli.Yellow, "!"), m)
	}
}
