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

	"github.com/starling-swarm/starling/artifacts/trust"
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

const (
	// phoneAccessTime is how long the URL for a phone stays valid.
	phoneAccessTime = time.Hour
	// LiveHistoryBytes and playedHistoryBytes limit the compressed frames that the page's slider
	// can reach, for a live swarm and for a recording.
	LiveHistoryBytes, playedHistoryBytes = 32 << 20, 1 << 30
)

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
func NewUI(c *cli.Env) *cobra.Command {
	var o uiOptions
	cmd := &cobra.Command{
		Use:   "ui [FILE]",
		Short: "Show the swarm, or a recording of it, as a page in the browser",
		Long: `Serve the page of this swarm until Ctrl-C, and print its address: who is there, how a
rollout goes, why a robot waits. It needs no internet and no account. Where the operator's
key is, the page can start, pause, take back and freeze, and asks for the passphrase each time.

FILE is a recording, of starling record or netsim run --record; a slider plays it.

--phone prints a code to scan: the same page for a phone on this machine's network, for an
hour, to look at. With --act it can do all that the laptop's can.`,
		Example: `  starling ui
  starling ui --phone
  starling ui field.rec`,
		Args:        cobra.MaximumNArgs(1),
		Annotations: cli.Endless,
		RunE: func(cmd *cobra.Command, args []string) error {
			o.phone = o.phone || o.phoneAt != ""
			if o.act && !o.phone {
				return problem.Usage("--act is for --phone; on this machine the page acts wherever the operator's key is")
			}
			var page *ui.Page
			var status *node.Status
			var err error
			if len(args) == 1 {
				page, err = recordedPage(cmd.Context(), c, args[0], o.forecast)
			} else {
				page, status, err = livePage(cmd.Context(), c, o)
			}
			if err != nil {
				return err
			}
			if o.act && page.Actions == nil {
				return problem.New(api.Refused, "leave --act out", "this page can do nothing. %s", page.ReadOnly)
			}
			return servePage(cmd.Context(), c, page, status, o)
		},
	}
	f := cmd.Flags()
	f.Uint16Var(&o.port, "port", 0, "the port on 127.0.0.1, as for ssh -L (default any that is free)")
	f.BoolVar(&o.readOnly, "read-only", false, "let the page do nothing, though the operator's key is here")
	f.BoolVar(&o.phone, "phone", false, "also serve it on this machine's network for an hour, and print a code to scan")
	f.StringVar(&o.phoneAt, "phone-at", "", "as --phone, at this `address` of this machine (default the one that robots know)")
	f.BoolVar(&o.act, "act", false, "with --phone: encrypt, and let the phone act with the passphrase")
	f.StringVar(&o.forecast, "forecast", "", "draw a `file` of netsim rehearse --forecast under the rollout of its plan")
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
	defer cl.Close()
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
		return nil, problem.New(api.Usage, "netsim rehearse --forecast FILE writes one", "%v", err)
	}
	return f, err
}

func livePage(ctx context.Context, c *cli.Env, o uiOptions) (*ui.Page, *node.Status, error) {
	w, status, err := newWatcher(ctx, c, o.forecast)
	if err != nil {
		return nil, nil, err
	}
	page := &ui.Page{History: viewmodel.NewHistory(LiveHistoryBytes), Watcher: w}
	switch h, err := c.Home(); {
	case o.readOnly:
		page.ReadOnly = "This page was started with --read-only. In a terminal, to freeze all updates: starling freeze"
	case err != nil || safefile.Missing(h.KeyFile(trust.RoleOperator)):
		page.ReadOnly = "The operator's key is not on this machine. With a stick that was prepared, sudo starling freeze --from FILE freezes all updates from here."
	default:
		page.Actions = &ui.ActionHandler{Run: Actions(c), Unlocked: func() bool {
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
	history := viewmodel.NewHistory(playedHistoryBytes)
	err = viewmodel.Read(file, func(change *viewmodel.Change) error { return errors.Join(ctx.Err(), history.Add(change)) })
	last, _ := history.Latest()
	switch {
	case last != nil && errors.Is(err, viewmodel.ErrTruncated):
		c.Note("%s is still being recorded, or was cut off: it is shown up to %s", path, last.Time.Local().Format(time.DateTime))
	case errors.Is(err, viewmodel.ErrNotRecording):
		return nil, problem.New(api.Usage, "starling record FILE and netsim run --record FILE write one", "%s %v", path, err)
	case last == nil && (err == nil || errors.Is(err, viewmodel.ErrTruncated)):
		return nil, problem.New(api.Usage, "starling record FILE", "%s has ended before its first frame", path)
	case err != nil:
		return nil, err
	}
	page := &ui.Page{History: history, Name: filepath.Base(path), ReadOnly: "This is a recording. For the living swarm: starling ui, or to freeze all updates: starling freeze"}
	return page, history.Add(&viewmodel.Change{Time: last.Time, Forecast: expected})
}

// servePage serves the web page until ctx ends. The end of ctx is not an error. status is nil if
// the page shows a recording.
func servePage(ctx context.Context, c *cli.Env, page *ui.Page, status *node.Status, o uiOptions) error {
	local, err := ui.ListenLocal(o.port)
	if err != nil {
		return problem.New(api.Usage, "leave --port out, or name another", "the page cannot be served: %v", err)
	}
	doc, doors, code := PageResult{Schema: "starling.page/v1", URL: local.URL(), ReadOnly: page.Actions == nil}, []*ui.Listener{local}, ""
	if o.phone {
		phone, err := listenForPhone(status, o)
		if err == nil {
			code, err = ui.QRCode(phone.URL(), c.Color(cli.Red, "") != "")
		}
		if err != nil {
			return errors.Join(err, local.Close())
		}
		doors, doc.PhoneURL, doc.PhoneUntil, doc.Fingerprint = append(doors, phone), phone.URL(), phone.Expires(), phone.Fingerprint
	}
	g, ctx := errgroup.WithContext(ctx)
	for _, d := range doors {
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
	c.Print("open %s", doc.URL)
	if doc.PhoneURL != "" {
		c.Print("\n%son a phone in this network, until %s: %s", plain.Safe(code), doc.PhoneUntil.Local().Format("15:04"), doc.PhoneURL)
		if doc.Fingerprint == "" {
			c.Print("It only looks, without logs, and is not encrypted: others in this network may read along.")
		} else {
			c.Print("The phone will not know its certificate. Type the passphrase only if its SHA-256 fingerprint is\n%s", doc.Fingerprint)
		}
	}
	c.Note("Ctrl-C ends the page, and nothing else")
}

// listenForPhone listens on the address in --phone-at, or else on the address at which robots reach
// this machine.
func listenForPhone(status *node.Status, o uiOptions) (*ui.Listener, error) {
	const next = "starling ui --phone-at ADDRESS, with one that ip -brief address shows"
	at, err := netip.ParseAddr(o.phoneAt)
	if o.phoneAt == "" && status != nil {
		at, err = netip.ParseAddr(status.Self.Address)
	}
	switch {
	case o.phoneAt == "" && (err != nil || at.IsLoopback()):
		return nil, problem.New(api.Usage, next, "no address of this machine is known that a phone could reach")
	case err != nil || at.IsUnspecified() || at.Zone() != "":
		return nil, problem.New(api.Usage, next, "--phone-at %q: want one IP address, without a port", o.phoneAt)
	}
	d, err := ui.ListenRemote(at.Unmap(), o.act, phoneAccessTime)
	if errors.Is(err, syscall.EADDRNOTAVAIL) {
		return nil, problem.New(api.Usage, next, "%s is no address of this machine", at)
	} else if err != nil {
		return nil, fmt.Errorf("serve the page at %s: %w", at, err)
	}
	return d, nil
}
