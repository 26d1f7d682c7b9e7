package inspectcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/auditreport"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/plain"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/audit"
	"github.com/starling-swarm/starling/node/operator"
)

const atUsage = "`time` to audit, such as \"3 June 14:32\", \"2026-06-03 14:32 UTC\", \"yesterday 14:32\" or \"2h ago\""

// NewAudit returns "starling audit".
func NewAudit(c *cli.Env) *cobra.Command {
	var at string
	cmd := &cobra.Command{
		Use:   "audit NODE",
		Short: "Show what a robot ran at a given time, and who released it",
		Long: `Print an audit report of what a robot ran at a given time. The report shows each
release with its image and settings, the people who signed it and rolled it out,
and the decisions that led to it, with their evidence.

The report is built from the audit logs of the recorders: voters, base stations
and operators' laptops. It also works if the robot no longer exists, or if this
laptop was off at the time.

Lines that start with "!" mark missing information and disagreements between
recorders.`,
		Example: `  starling audit r07 --at "3 June 14:32"
  starling audit r07 --at "2h ago"
  starling audit r07 --at "2026-06-03 14:32 UTC" --json`,
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Endless,
		RunE:        func(cmd *cobra.Command, args []string) error { return runAudit(cmd.Context(), c, args[0], at, "") },
	}
	cmd.Flags().StringVar(&at, "at", "now", atUsage)
	cmd.AddCommand(auditExportCommand(c), auditVerifyCommand(c))
	return cmd
}

func auditExportCommand(c *cli.Env) *cobra.Command {
	var at, file string
	cmd := &cobra.Command{
		Use:   "export NODE",
		Short: "Export signed audit records for independent verification",
		Long: `Write the audit records behind a "starling audit" report to one file. The
records are signed by the members that recorded them, and by this node.

The file covers all robots during that period, and includes release settings,
which may contain secrets. An existing file is never overwritten.`,
		Example: `  starling audit export r07 --at "3 June 14:32"
  starling audit export r07 --at "2h ago" -o /media/stick/r07.audit
  starling audit export r07 --at "2026-06-03 14:32 UTC" --json`,
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Endless,
		RunE: func(cmd *cobra.Command, args []string) error {
			return runAudit(cmd.Context(), c, args[0], at, cmp.Or(file, args[0]+".audit"))
		},
	}
	cmd.Flags().StringVar(&at, "at", "now", atUsage)
	cmd.Flags().StringVarP(&file, "out", "o", "", "write the records to `file`, which must not exist (default NODE.audit)")
	return cmd
}

func auditVerifyCommand(c *cli.Env) *cobra.Command {
	var root string
	cmd := &cobra.Command{
		Use:   "verify FILE",
		Short: "Verify an exported audit file offline, and print its report",
		Long: `Verify every signature in a file from "starling audit export", and rebuild the
report from its records. No swarm or network is needed.

Anyone can create a swarm with the same names. The file is proof only if you
know that its trust root belongs to the real swarm.`,
		Example: `  starling audit verify r07.audit
  starling audit verify r07.audit --json
  starling audit verify r07.audit --root 9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08`,
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Endless,
		RunE:        func(_ *cobra.Command, args []string) error { return verifyAudit(c, args[0], root) },
	}
	cmd.Flags().StringVar(&root, "root", "", "expected trust root, as 64 hexadecimal digits (default: the local swarm's trust root)")
	return cmd
}

// runAudit prints the audit report of what a robot ran at a given time. If file is not empty, it
// also exports the underlying records to that file.
func runAudit(ctx context.Context, c *cli.Env, robot, when, file string) error {
	now := time.Now()
	at, err := human.Time(when, now)
	if err == nil && at.After(now) {
		err = fmt.Errorf("%q is in the future (the current time is %s)", when, now.In(at.Location()).Format(time.DateTime+" MST"))
	}
	if err != nil {
		return problem.New(api.Usage, `use a time such as "3 June 14:32", "2026-06-03 14:32", "yesterday 14:32" or "2h ago"`, "--at %v", err)
	}
	if _, err := os.Lstat(file); err == nil {
		return existsError(file)
	}
	v, err := c.Connect(ctx)
	if err != nil {
		return err
	}
	f := &auditreport.File{Swarm: v.Status.Swarm, Robot: robot, At: at.UnixMilli(), Trust: v.Trust.Bundle().Encode()}
	if f.Roster, err = v.Client.Roster(ctx); err != nil {
		return err
	}
	if err := auditCollector(v).Collect(ctx, f); err != nil {
		return err
	}
	sheet, err := f.Sheet()
	switch {
	case errors.Is(err, auditreport.ErrNoRobot):
		return problem.New(api.Usage, "starling node ls", "%s: %v", at.Format("2006-01-02 15:04:05 MST"), err)
	case errors.Is(err, auditreport.ErrNotCovered):
		return problem.New(api.Refused, "run the audit on the operator's laptop while the members that were voters at that time are online. For the robot's own history, run: starling preserve "+human.ShellQuote(robot),
			"%s: %s", at.Format("2006-01-02 15:04:05 MST"), strings.Join(append([]string{err.Error()}, f.Missing...), "; "))
	case err != nil:
		return err
	case file == "":
		return c.Result(sheet, func() { fmt.Fprint(c.Out, sheet.Text()) })
	}
	data, err := f.Encode(func(d manifest.Digest) ([]byte, error) {
		p, err := v.Client.Audit(ctx, &audit.Request{Seal: d.String()})
		if err != nil {
			return nil, err
		}
		return p.Signature, nil
	})
	if err == nil {
		err = safefile.Write(file, data, 0o600)
	}
	if err != nil {
		return err
	}
	return c.Result(sheet, func() {
		c.Print("%s\nSaved the audit records to %s (%s).", plain.Lines(sheet.Text()), file, human.FormatBytes(int64(len(data))))
		c.Hint("to verify the file, the recipient runs: starling audit verify %s --root %s", human.ShellQuote(file), sheet.Root)
	})
}

// auditCollector returns a collector of audit logs. On an operator's node, it queries every member
// that currently keeps an audit log. On any other node, it queries only this machine.
func auditCollector(v *operator.Operator) auditreport.Collector {
	c := auditreport.Collector{FollowVoters: v.Status.Self.RoleValue() == member.Operator}
	c.Request = func(ctx context.Context, q *audit.Request) (*audit.Page, error) {
		ctx, cancel := context.WithTimeout(ctx, auditPageTimeout)
		defer cancel()
		p, err := v.Client.Audit(ctx, q)
		if err != nil {
			reason := api.ProblemOf(err).Reason
			if len(cause.Of(err).Robots) == 0 { // the reason does not name the member
				reason = q.Node + ": " + reason
			}
			return nil, errors.New(reason)
		}
		return p, nil
	}
	seats := v.Swarm().Voters()
	for _, m := range v.Roster.Members {
		spare := m.Labels[node.SpareLabel] != "" // the node in a backup has never run
		if !m.Revoked && (m.ID == v.Status.Self.ID || c.FollowVoters && !spare && (m.Role != member.Robot || seats.Has(m.Index))) {
			c.First = append(c.First, m)
		}
	}
	return c
}

// auditPageTimeout bounds the request for one page. It exceeds the node's own timeout for a member
// on the slowest links.
const auditPageTimeout = 2 * time.Minute

func verifyAudit(c *cli.Env, file, root string) error {
	pin, err := c.TrustRoot(root)
	if err != nil {
		return err
	}
	f, err := readAudit(file)
	var claimed manifest.Digest
	if err == nil {
		claimed, err = f.Root()
	}
	if err == nil && pin != nil && *pin != claimed {
		return problem.New(api.BadSignature, "if the file is from another swarm that you trust, pass that swarm's trust root with --root", "%s is signed under trust root %s, but the expected trust root is %s", file, claimed, pin)
	}
	var sheet *auditreport.Sheet
	if err == nil {
		sheet, err = f.Sheet()
	}
	switch {
	case errors.Is(err, auditreport.ErrNotAuditFile):
		return problem.New(api.Usage, "check the path, or use another copy of the file", "%s: %v", file, err)
	case errors.Is(err, auditreport.ErrDamaged):
		return problem.New(api.BadSignature, "do not trust this file, and request another copy", "%s: %v", file, err)
	case errors.Is(err, canonical.ErrFuture):
		return problem.New(api.Usage, "update starling", "%s was written by a newer version of Starling, or is damaged", file)
	case err != nil:
		return err
	}
	return c.Result(sheet, func() {
		trusted := ""
		if pin == nil {
			trusted = "\nThe trust root was NOT CHECKED. Confirm that it belongs to the real swarm, or pass --root."
		}
		c.Print("%s\nVerified: the file is unchanged since %s exported it.\nAll signers are members under trust root %s%s", plain.Lines(sheet.Text()), sheet.ExportedBy, sheet.Root, plain.Lines(trusted))
	})
}

func readAudit(file string) (*auditreport.File, error) {
	if info, err := os.Stat(file); err != nil {
		return nil, err
	} else if !info.Mode().IsRegular() {
		return nil, auditreport.ErrNotAuditFile
	}
	data, err := bounded.ReadFile(file, "an audit export", auditreport.MaxFileBytes)
	if err != nil {
		return nil, err
	}
	return auditreport.Decode(data)
}
