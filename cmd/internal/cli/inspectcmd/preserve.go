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
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/logtail"
	"github.com/starling-swarm/starling/cmd/internal/incident"
	"github.com/starling-swarm/starling/cmd/internal/plain"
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
		Short: "Save a robot's logs and history as a signed evidence bundle",
		Long: `Save an evidence bundle after an incident. The bundle is a zip file with the
releases that the robot ran and their signers, the robot's history, its complete
logs, and two weeks of metrics, all signed by the robot. It also contains the
records of the operator's node about the robot. Read SUMMARY.txt first.

Starling never truncates or overwrites the bundle. The bundle may contain
secrets, so only your user account can read it.

Run the command on the operator's laptop, or without NODE on the robot itself.
If the robot is offline or the connection is lost, the bundle contains the
available data and lists the missing data. The exit code is then 11.

Use --check to verify a bundle without a swarm or a network.`,
		Example: `  starling preserve r07
  starling preserve r07 -o /media/stick/r07.zip --wait 1h
  starling preserve --check r07.zip`,
		Args:        cobra.MaximumNArgs(1),
		Annotations: cli.Endless,
		RunE: func(cmd *cobra.Command, args []string) error {
			switch checks := cmd.Flags().Changed("check"); {
			case checks && (len(args) > 0 || p.file != "" || p.wait != 0):
				return problem.Usage("--check cannot be combined with NODE, -o or --wait")
			case checks:
				return checkPreserved(c, check, root)
			case root != "":
				return problem.Usage("--root requires --check")
			case p.wait < 0:
				return problem.Usage("invalid --wait: expected a positive duration")
			case len(args) > 0:
				p.name = args[0]
			}
			err := p.run(cmd.Context())
			if err != nil && cmd.Context().Err() != nil {
				return problem.Ended(cmd.Context(), "interrupted before the evidence bundle was complete: no file was written")
			}
			return err
		},
	}
	f := cmd.Flags()
	f.StringVarP(&p.file, "out", "o", "", "write the bundle to `file`, which must not exist (default NODE-TIME.zip)")
	f.Var((*human.Flag)(&p.wait), "wait", "retry an unresponsive robot for this `duration` (default 3m, or no retries if the robot is offline)")
	f.StringVar(&check, "check", "", "verify the evidence bundle in `file` instead of creating a bundle")
	f.StringVar(&root, "root", "", "expected trust root for --check, as 64 hexadecimal digits (default: the local swarm's trust root)")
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
	self := p.v.Status.Self
	if p.name == "" && self.Operator {
		return problem.New(api.Usage, "starling node ls", "missing robot name: use \"starling preserve NODE\"")
	}
	p.name = cmp.Or(p.name, string(self.ID))
	if !slices.ContainsFunc(p.v.Roster.Members, func(m member.Member) bool { return string(m.ID) == p.name }) {
		return fmt.Errorf("%w: %q", node.ErrNoMember, p.name)
	}
	if p.name != string(self.ID) && self.RoleValue() != member.Operator {
		return fmt.Errorf("%w: a robot can preserve only its own data, because logs may contain secrets", node.ErrNotOperator)
	}
	p.file = cmp.Or(p.file, p.name+time.Now().UTC().Format("-20060102-150405.zip"))
	if _, err := os.Lstat(p.file); err == nil {
		return existsError(p.file)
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
	p.c.Hint("store a copy on another machine. To read the summary, run: unzip -p %s SUMMARY.txt", human.ShellQuote(p.file))
	if len(checked.Missing) == 0 {
		return nil
	}
	if !checked.SignedByNode {
		p.c.Hint("as soon as %s is online, and before its logs are rotated, run: starling preserve %s", p.name, p.name)
	}
	return problem.Outcome{Code: api.Partly}
}

func existsError(file string) error {
	return problem.New(api.Refused, "choose a different file name with -o", "%s already exists and will not be overwritten", file)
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
		all.Missing = []string{"all data from " + p.name + ": the robot is revoked and cannot be contacted"}
	} else {
		f, file, err := p.fetch(ctx, node.EvidenceRequest{Node: p.name}, p.wait > 0 || !here && logtail.IsOnline(ctx, p.v.Client, p.name))
		var disk *fs.PathError
		if err != nil && (here || file == nil || ctx.Err() != nil || problem.HasCode(err, api.Unreachable) || errors.As(err, &disk)) {
			return all, err
		}
		all.Robot, all.Key, all.RequestID = f.Stream(file), m.Key, f.RequestID
		if err != nil && f.Bytes == 0 {
			all.Missing = []string{"all data from " + p.name + ": " + api.ProblemOf(err).Reason}
		} else if err != nil {
			all.Missing = []string{fmt.Sprintf("the remaining files and the signature of %s (the download stopped after %s): %s", p.name, human.FormatBytes(f.Bytes), api.ProblemOf(err).Reason)}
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
	bar, told, wait := p.c.StartProgress("preserve "+cmp.Or(q.Node, "local records")), false, cmp.Or(p.wait, defaultWait)
	defer bar.Done()
	f := &incident.Download{Call: p.v.Client.Evidence, Progress: func(done, total int64) {
		told = false
		bar.Update(done, total)
	}}
	f.ShouldRetry = func(err error, silent time.Duration, heard bool) bool {
		passing := problem.HasCode(err, api.Partly) && (heard || expected) || problem.HasCode(err, api.Refused, api.Unreachable) && (heard || p.wait > 0 && q.Node != "")
		if passing && silent < wait && !told {
			bar.Done()
			p.c.Note("%s; retrying for up to %s (--wait)", api.ProblemOf(err).Reason, human.FormatDuration(wait))
			told = true
		}
		return passing && silent < wait
	}
	return f, file, f.Run(ctx, file, q)
}

func (p *preservation) temporary() (*os.File, error) {
	f, err := os.CreateTemp(filepath.Dir(p.file), safefile.PartPrefix(filepath.Base(p.file))+"*")
	if failed, ok := errors.AsType[*fs.PathError](err); ok {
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
		return nil, existsError(p.file)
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
		return problem.New(api.Usage, "check the path, or use another copy of the file", "%s: %v", file, err)
	case errors.Is(err, evidence.ErrDamaged):
		return problem.New(api.BadSignature, "do not trust this file, and use another copy", "%s: %v", file, err)
	case err != nil:
		return err
	case pin != nil && *pin != checked.Root:
		return problem.New(api.BadSignature, "if the file is from another swarm that you trust, pass that swarm's trust root with --root", "%s is signed under trust root %s, but the expected trust root is %s", file, checked.Root, pin)
	}
	trusted := "Verified: the bundle is unchanged. All signers are members under trust root " + checked.Root.String()
	if pin == nil {
		trusted += "\nThe trust root was NOT CHECKED. Confirm that it belongs to the real swarm, or pass --root."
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
	c.Print("Evidence bundle %s: %s in swarm %s, collected %s (%d files, %s)", file, p.Node, p.Swarm, p.Time.Local().Format("2006-01-02 15:04:05 MST"), p.Files, human.FormatBytes(p.Bytes))
	switch {
	case !p.SignedByNode:
		c.Print("Signed by %s only, NOT by %s", p.CollectedBy, p.Node)
	case p.CollectedBy == p.Node:
		c.Print("Signed by %s", p.Node)
	default:
		c.Print("Signed by %s and %s", p.Node, p.CollectedBy)
	}
	c.Print("SHA-256: %x", p.Digest[:])
	if trusted != "" {
		c.Print("%s", plain.Lines(trusted))
	}
	for _, m := range p.Missing {
		if file, cause, ok := strings.Cut(m, ": incomplete: "); ok {
			c.Print("%s incomplete: %s: %s", c.Color(cli.Yellow, "!"), file, cause)
		} else {
			c.Print("%s missing: %s", c.Color(cli.Yellow, "!"), m)
		}
	}
}
