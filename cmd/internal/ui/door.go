package ui

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/node/api"
)

// policy lets the page load its own three files and talk to its own server, and nothing else.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'"

// A Door is an address at which a page is served to whoever has its token.
type Door struct {
	listener net.Listener
	scheme   string
	token    string
	// remote says that it is on a network, and overheard that nothing is encrypted there.
	remote, overheard bool
	until             time.Time    // zero is for ever
	wrong             atomic.Int32 // passphrases in a row

	// Fingerprint is the SHA-256 of its certificate, if it has one.
	Fingerprint string
}

// Local opens a door on this machine alone; port 0 is any.
func Local(port uint16) (*Door, error) {
	return open(netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), port))
}

func open(at netip.AddrPort) (*Door, error) {
	l, err := net.Listen("tcp", at.String())
	if err != nil {
		return nil, err
	}
	return &Door{listener: l, scheme: "http", token: rand.Text()}, nil
}

// URL is what a person opens. The token is in its fragment, which browsers send to nobody.
func (d *Door) URL() string {
	return d.scheme + "://" + d.listener.Addr().String() + "/#" + d.token
}

// Until is when it closes; zero is never.
func (d *Door) Until() time.Time { return d.until }

// Close frees the address of a door that is not served.
func (d *Door) Close() error { return d.listener.Close() }

// Serve shows a page until ctx ends or the door's time is over, and closes it. No viewer makes that later.
func (d *Door) Serve(ctx context.Context, p *Page) error {
	life := ctx
	if !d.until.IsZero() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, d.until)
		defer cancel()
	}
	server := &http.Server{
		Handler: p.handler(life, d), ReadHeaderTimeout: 10 * time.Second, IdleTimeout: time.Minute, MaxHeaderBytes: 16 << 10,
		ErrorLog: log.New(io.Discard, "", 0), // a phone that doubts the certificate, a port scan
	}
	ended := make(chan error, 1)
	go func() { ended <- server.Serve(d.listener) }()
	select {
	case err := <-ended:
		return errors.Join(err, server.Close())
	case <-ctx.Done():
		err := server.Close()
		<-ended
		return err
	}
}

// guard lets anybody have the files, which say nothing of any swarm, and the routes only this door's own page.
func (d *Door) guard(routes, files http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for name, value := range map[string]string{
			"Content-Security-Policy": policy, "X-Content-Type-Options": "nosniff", "Referrer-Policy": "no-referrer",
			"Cross-Origin-Resource-Policy": "same-origin", "Cache-Control": "no-store",
		} {
			w.Header().Set(name, value)
		}
		refuse := func(status int, next, reason string) { send(w, status, problem(api.Refused, next, "%s", reason)) }
		const again = "open the whole address that starling has printed, with what follows the #"
		origin, site := r.Header.Get("Origin"), r.Header.Get("Sec-Fetch-Site")
		switch {
		case !d.isCalled(r.Host):
			refuse(http.StatusMisdirectedRequest, again, "this page is not served under that name")
		case !strings.HasPrefix(r.URL.Path, "/api/"):
			files.ServeHTTP(w, r)
		case origin != "" && origin != d.scheme+"://"+r.Host || site != "" && site != "same-origin":
			refuse(http.StatusForbidden, again, "another site has asked for this")
		case subtle.ConstantTimeCompare([]byte(r.Header.Get("Authorization")), []byte("Bearer "+d.token)) != 1:
			refuse(http.StatusUnauthorized, again, "the address has no token, or that of an earlier run")
		case !d.until.IsZero() && time.Now().Round(0).After(d.until): // timers stand still while a laptop sleeps
			refuse(http.StatusUnauthorized, "on the laptop: starling ui --phone", "this address has had its hour")
		default:
			routes.ServeHTTP(w, r)
		}
	})
}

// isCalled reports whether a Host header names this door, and no name that a site could point here. Any port
// will do: ssh may forward another.
func (d *Door) isCalled(host string) bool {
	name := (&url.URL{Host: host}).Hostname()
	ip, err := netip.ParseAddr(name)
	if !d.remote {
		return name == "localhost" || err == nil && ip.IsLoopback()
	}
	return err == nil && ip == d.listener.Addr().(*net.TCPAddr).AddrPort().Addr().Unmap()
}
