package uicmd

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/action"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/keystore"
	"github.com/starling-swarm/starling/cmd/internal/plain"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/cmd/internal/ui"
	"github.com/starling-swarm/starling/cmd/internal/viewmodel"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// phoneAccessTime is how long the URL for a phone stays valid.
const phoneAccessTime = time.Hour

// uiOptions are the flags of starling ui.
type uiOptions struct {
	port                 uint16
	phone, act, readOnly bool
	phoneAt, forecast    string
}

// PageResult is the output of "starling ui".
type PageResult struct {
	Schema   string `json:"schema"`
	URL      string `json:"url"`
	ReadOnly bool   `json:"read_only"`
	// PhoneURL is valid until PhoneUntil. Fingerprint is the SHA-256 of its TLS certificate, if it
	// has one.
	PhoneURL    string    `json:"phone_url,omitempty"`
	PhoneUntil  time.Time `json:"phone_until,omitzero"`
	Fingerprint string    `json:"fingerprint,omitempty"`
}

// NewUI returns "starling ui".
func NewUI(c *cli.Env, open action.Open) *cobra.Command {
	var o uiOptions
	cmd := &cobra.Command{
		Use:   "ui [FILE]",
		Short: "Show the swarm or a recording in a web browser",
		Long: `Serve a web page for the swarm and print its URL. The page shows the health of
each robot, the releases, and the progress of rollouts. It needs no internet
connection and no account. Press Ctrl-C to stop.

If the operator key is on this machine, you can also control rollouts, freeze
updates, change settings and labels, and add, restart or roll back robots. Each
action requires the passphrase, except a freeze while the key is cached.

With FILE, the page plays a recording from "starling record" or
"netsim run --record".

--phone prints a QR code for a phone on the same network. The phone's URL is
valid for one hour. Its page is read-only unless you add --act.`,
		Example: `  starling ui
  starling ui --phone
  starling ui field.rec`,
		Args:        cobra.MaximumNArgs(1),
		Annotations: cli.Endless,
		RunE: func(cmd *cobra.Command, args []string) error {
			o.phone = o.phone || o.phoneAt != ""
			if o.act && !o.phone {
				return problem.Usage("--act requires --phone; the local page already allows actions if the operator key is on this machine")
			}
			var page *ui.Page
			var status *node.Status
			var err error
			if len(args) == 1 {
				page, err = recordedPage(cmd.Context(), c, args[0], o.forecast)
			} else {
				page, status, err = livePage(cmd.Context(), c, o, open)
			}
			if err != nil {
				return err
			}
			if o.act && page.Actions == nil {
				if o.readOnly {
					return problem.New(api.Refused, "omit one of the two flags", "cannot use --act with --read-only")
				}
				return problem.New(api.Refused, "omit --act, or run the command on the operator's laptop", "cannot use --act: the operator key is not on this machine")
			}
			return servePage(cmd.Context(), c, page, status, o)
		},
	}
	f := cmd.Flags()
	f.Uint16Var(&o.port, "port", 0, "`port` to listen on at 127.0.0.1, for example for ssh -L (default: any free port)")
	f.BoolVar(&o.readOnly, "read-only", false, "disable all actions, even if the operator key is on this machine")
	f.BoolVar(&o.phone, "phone", false, "also serve the page on the local network for one hour, and print a QR code")
	f.StringVar(&o.phoneAt, "phone-at", "", "like --phone, but listen on this IP `address` (default: the address that robots connect to)")
	f.BoolVar(&o.act, "act", false, "with --phone, use HTTPS and allow actions from the phone (requires the passphrase)")
	f.StringVar(&o.forecast, "forecast", "", "compare a rollout's progress with this `file` from \"netsim rehearse --forecast\"")
	return cmd
}

// newWatcher returns a watcher for this swarm, and the node's current status. It fails if the node
// is unreachable. forecast is the path of a forecast file, or empty.
func newWatcher(ctx context.Context, c *cli.Env, forecast string) (*viewmodel.Watcher, *node.Status, error) {
	expected, err := readForecast(forecast)
	if err != nil {
		return nil, nil, err
	}
	socket, err := c.Socket()
	if err != nil {
		return nil, nil, err
	}
	cl, err := c.Client()
	if err != nil {
		return nil, nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, cli.CallTimeout)
	defer cancel()
	status, err := cl.Status(ctx)
	return &viewmodel.Watcher{Sockets: func() []string { return []string{socket} }, PollMembers: true, Forecast: expected}, status, err
}

func readForecast(path string) (*viewmodel.Forecast, error) {
	if path == "" {
		return nil, nil
	}
	f, err := viewmodel.ReadForecast(path)
	if errors.Is(err, viewmodel.ErrNotForecast) {
		return nil, problem.New(api.Usage, "to create a forecast, run: netsim rehearse --forecast FILE", "%v", err)
	}
	return f, err
}

func livePage(ctx context.Context, c *cli.Env, o uiOptions, open action.Open) (*ui.Page, *node.Status, error) {
	w, status, err := newWatcher(ctx, c, o.forecast)
	if err != nil {
		return nil, nil, err
	}
	page := &ui.Page{History: viewmodel.NewHistory(viewmodel.LiveHistoryBytes), Watcher: w}
	switch h, err := c.Home(); {
	case o.readOnly:
		page.ReadOnly = "This page was started with --read-only. To freeze all updates, run in a terminal: starling freeze"
	case err != nil || safefile.Missing(h.KeyFile(trust.RoleOperator)):
		page.ReadOnly = "The operator key is not on this machine. To freeze all updates with a prepared freeze file, run: sudo starling freeze --from FILE"
	default:
		page.Actions = &ui.ActionHandler{Open: open, Unlocked: func() bool {
			_, unlocked := keystore.UnlockedUntil(h, trust.RoleOperator)
			return unlocked
		}}
	}
	return page, status, nil
}

func recordedPage(ctx context.Context, c *cli.Env, path, forecast string) (*ui.Page, error) {
	expected, err := readForecast(forecast)
	if err != nil {
		return nil, err
	}
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	history := viewmodel.NewHistory(viewmodel.PlayedHistoryBytes)
	err = viewmodel.Read(file, func(change *viewmodel.Change) error { return errors.Join(ctx.Err(), history.Add(change)) })
	last, _ := history.Latest()
	switch {
	case last != nil && errors.Is(err, viewmodel.ErrTruncated):
		c.Note("%s is still being recorded or is truncated. Playback ends at %s.", path, last.Time.Local().Format(time.DateTime))
	case errors.Is(err, viewmodel.ErrNotRecording):
		return nil, problem.New(api.Usage, `create a recording with "starling record FILE" or "netsim run --record FILE"`, "%s %v", path, err)
	case last == nil && (err == nil || errors.Is(err, viewmodel.ErrTruncated)):
		return nil, problem.New(api.Usage, "to create a recording, run: starling record FILE", "the recording %s is empty", path)
	case err != nil:
		return nil, err
	}
	page := &ui.Page{History: history, Name: filepath.Base(path), ReadOnly: `This is a recording. To see the live swarm, run "starling ui". To freeze all updates, run "starling freeze".`}
	return page, history.Add(&viewmodel.Change{Time: last.Time, Forecast: expected})
}

// servePage serves the web page until ctx ends. The end of ctx is not an error. status is nil if
// the page shows a recording.
func servePage(ctx context.Context, c *cli.Env, page *ui.Page, status *node.Status, o uiOptions) error {
	local, err := ui.ListenLocal(o.port)
	if err != nil {
		return problem.New(api.Usage, "choose another --port, or omit the flag to use any free port", "cannot serve the web page: %v", err)
	}
	doc, listeners, code := PageResult{Schema: "starling.page/v1", URL: local.URL(), ReadOnly: page.Actions == nil}, []*ui.Listener{local}, ""
	if o.phone {
		phone, err := listenForPhone(status, o)
		if err == nil {
			code, err = ui.QRCode(phone.URL(), c.Color(cli.Red, "") != "")
		}
		if err != nil {
			return errors.Join(err, local.Close())
		}
		listeners, doc.PhoneURL, doc.PhoneUntil, doc.Fingerprint = append(listeners, phone), phone.URL(), phone.Expires(), phone.Fingerprint
	}
	g, ctx := errgroup.WithContext(ctx)
	for _, d := range listeners {
		g.Go(func() error { return d.Serve(ctx, page) })
	}
	if page.Watcher != nil {
		g.Go(func() error { return page.Watcher.Run(ctx, page.History.Add) })
	}
	if c.JSON {
		c.PrintJSONLine(doc)
	} else {
		printPage(c, doc, code)
	}
	return g.Wait()
}

func printPage(c *cli.Env, doc PageResult, code string) {
	c.Print("Open in your browser: %s", doc.URL)
	if doc.PhoneURL != "" {
		c.Print("\n%sOpen on a phone in this network (valid until %s): %s", plain.Safe(code), doc.PhoneUntil.Local().Format("15:04"), doc.PhoneURL)
		if doc.Fingerprint == "" {
			c.Print("The phone's page is read-only and shows no logs. It is not encrypted, so others on this network can read it.")
		} else {
			c.Print("The phone will warn about a self-signed certificate.\nEnter the passphrase only if the certificate has this SHA-256 fingerprint:\n%s", doc.Fingerprint)
		}
	}
	c.Note("Press Ctrl-C to stop serving the page. The swarm is not affected.")
}

// listenForPhone listens on the address in --phone-at, or else on the address at which robots reach
// this machine.
func listenForPhone(status *node.Status, o uiOptions) (*ui.Listener, error) {
	const next = `choose an address from "ip -brief address", then run: starling ui --phone-at ADDRESS`
	at, err := netip.ParseAddr(o.phoneAt)
	if o.phoneAt == "" && status != nil {
		at, err = netip.ParseAddr(status.Self.Address)
	}
	switch {
	case o.phoneAt == "" && (err != nil || at.IsLoopback()):
		return nil, problem.New(api.Usage, next, "cannot find an address of this machine that a phone can reach")
	case err != nil || at.IsUnspecified() || at.Zone() != "":
		return nil, problem.New(api.Usage, next, "invalid --phone-at %q: expected an IP address without a port", o.phoneAt)
	}
	d, err := ui.ListenRemote(at.Unmap(), o.act, phoneAccessTime)
	if errors.Is(err, syscall.EADDRNOTAVAIL) {
		return nil, problem.New(api.Usage, next, "%s is not an address of this machine", at)
	} else if err != nil {
		return nil, fmt.Errorf("serve the page at %s: %w", at, err)
	}
	return d, nil
}

// RecordResult is the output of "starling record".
type RecordResult struct {
	Schema  string `json:"schema"`
	File    string `json:"file"`
	Seconds int64  `json:"seconds"`
	Events  int    `json:"events"`
}

// NewRecord returns "starling record".
func NewRecord(c *cli.Env) *cobra.Command {
	var forecast string
	cmd := &cobra.Command{
		Use:   "record FILE",
		Short: "Record the swarm's activity for playback in the web page",
		Long: `Record the data that "starling ui" shows, until you press Ctrl-C or --timeout
expires. To play the recording on any machine, run "starling ui FILE".

If FILE is an existing recording, new data is appended. After a power failure,
the last two seconds may be missing. A recording contains no logs and no keys.`,
		Example: `  starling record field.rec
  starling record field.rec --timeout 8h
  starling record field.rec --forecast may.forecast`,
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Endless,
		RunE: func(cmd *cobra.Command, args []string) error {
			w, _, err := newWatcher(cmd.Context(), c, forecast)
			if err != nil {
				return err
			}
			file, err := viewmodel.Create(args[0])
			if err != nil {
				return problem.Recording(err)
			}
			if file.LastFrame != nil {
				c.Note("Appending to %s, which ends at %s. Press Ctrl-C to stop.", args[0], file.LastFrame.Time.Local().Format(time.DateTime))
			} else {
				c.Note("Recording to %s. Press Ctrl-C to stop.", args[0])
			}
			done, began := RecordResult{Schema: "starling.recorded/v1", File: args[0]}, time.Now()
			err = file.Record(cmd.Context(), w, func(change *viewmodel.Change) error {
				done.Events += len(change.Events)
				for _, e := range change.Events {
					if e.Kind == viewmodel.KindGap {
						c.Note("%s  %s", e.Time.Local().Format(time.TimeOnly), e.Text)
					}
				}
				return nil
			})
			if err != nil {
				return problem.Recording(err)
			}
			done.Seconds = int64(time.Since(began) / time.Second)
			return c.Result(done, func() {
				c.Print("Recorded %s in %s", human.Count(done.Events, "event"), human.FormatAge(done.Seconds))
				c.Hint("to play the recording, run: starling ui %s", human.ShellQuote(args[0]))
			})
		},
	}
	cmd.Flags().StringVar(&forecast, "forecast", "", "include this forecast `file`, written by \"netsim rehearse --forecast\"")
	return cmd
}
