package ui

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"rsc.io/qr"

	"github.com/starling-swarm/starling/node/api"
)

// policy is the Content-Security-Policy. It restricts the page to its own files and its own server.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'"

// A Listener is a listener that serves the page to clients that present its token.
type Listener struct {
	listener net.Listener
	scheme   string
	token    string
	// remote is set for a listener on a network address, and unencrypted for a remote listener
	// without TLS.
	remote, unencrypted bool
	until               time.Time    // expiry time; zero means never
	wrong               atomic.Int32 // consecutive wrong passphrases

	// Fingerprint is the SHA-256 hash of the listener's TLS certificate, if it has one.
	Fingerprint string
}

// ListenLocal opens a listener on the loopback address. Port 0 selects a free port.
func ListenLocal(port uint16) (*Listener, error) {
	return open(netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), port))
}

func open(at netip.AddrPort) (*Listener, error) {
	l, err := net.Listen("tcp", at.String())
	if err != nil {
		return nil, err
	}
	return &Listener{listener: l, scheme: "http", token: rand.Text()}, nil
}

// URL returns the address to open in a browser. The token is in the fragment, which browsers do not
// transmit.
func (d *Listener) URL() string {
	return d.scheme + "://" + d.listener.Addr().String() + "/#" + d.token
}

// Expires returns when the listener expires, or the zero time if it never does.
func (d *Listener) Expires() time.Time { return d.until }

// Close closes a listener that is not being served.
func (d *Listener) Close() error { return d.listener.Close() }

// Serve serves p until ctx ends or the listener expires, and then closes the listener. It does not
// wait for open connections.
func (d *Listener) Serve(ctx context.Context, p *Page) error {
	life := ctx
	if !d.until.IsZero() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, d.until)
		defer cancel()
	}
	server := &http.Server{
		Handler: p.handler(life, d), ReadHeaderTimeout: 10 * time.Second, IdleTimeout: time.Minute, MaxHeaderBytes: 16 << 10,
		ErrorLog: log.New(io.Discard, "", 0), // suppress certificate rejections and port scans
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

// guard returns a handler that enforces access control. The API routes accept only same-origin
// requests with this listener's token. The static files are served to any client, because they
// contain no swarm data.
func (d *Listener) guard(routes, files http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for name, value := range map[string]string{
			"Content-Security-Policy": policy, "X-Content-Type-Options": "nosniff", "Referrer-Policy": "no-referrer",
			"Cross-Origin-Resource-Policy": "same-origin", "Cache-Control": "no-store",
		} {
			w.Header().Set(name, value)
		}
		refuse := func(status int, next, reason string) { send(w, status, problem(api.Refused, next, "%s", reason)) }
		const again = "open the complete URL that starling printed, including the part after #"
		origin, site := r.Header.Get("Origin"), r.Header.Get("Sec-Fetch-Site")
		switch {
		case !d.isAllowedHost(r.Host):
			refuse(http.StatusMisdirectedRequest, again, "the page is not served under this host name")
		case !strings.HasPrefix(r.URL.Path, "/api/"):
			files.ServeHTTP(w, r)
		case origin != "" && origin != d.scheme+"://"+r.Host || site != "" && site != "same-origin":
			refuse(http.StatusForbidden, again, "requests from other websites are not allowed")
		case subtle.ConstantTimeCompare([]byte(r.Header.Get("Authorization")), []byte("Bearer "+d.token)) != 1:
			refuse(http.StatusUnauthorized, again, "the access token in the URL is missing or belongs to an earlier run of the command")
		case !d.until.IsZero() && time.Now().Round(0).After(d.until): // timers do not advance while a laptop sleeps
			refuse(http.StatusUnauthorized, "to get a new URL, run on the laptop: starling ui --phone", "this URL has expired")
		default:
			routes.ServeHTTP(w, r)
		}
	})
}

// isAllowedHost reports whether a Host header names this listener. It rejects DNS names, which
// could be used for DNS rebinding. Any port is accepted, because ssh may forward a different one.
func (d *Listener) isAllowedHost(host string) bool {
	name := (&url.URL{Host: host}).Hostname()
	ip, err := netip.ParseAddr(name)
	if !d.remote {
		return name == "localhost" || err == nil && ip.IsLoopback()
	}
	return err == nil && ip == d.listener.Addr().(*net.TCPAddr).AddrPort().Addr().Unmap()
}

// ListenRemote opens a listener on a network address of this machine. The listener expires after
// the given duration. If acts is true, the listener allows actions. Action requests contain the
// passphrase, so the listener then uses TLS with a new self-signed certificate.
func ListenRemote(at netip.Addr, acts bool, life time.Duration) (*Listener, error) {
	d, err := open(netip.AddrPortFrom(at, 0))
	if err != nil {
		return nil, err
	}
	d.remote, d.unencrypted, d.until = true, !acts, time.Now().Add(life).Round(0)
	if !acts {
		return d, nil
	}
	cert, err := certificate(at, d.until)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("create a TLS certificate: %w", err), d.Close())
	}
	d.scheme, d.listener = "https", tls.NewListener(d.listener, &tls.Config{Certificates: []tls.Certificate{cert}})
	d.Fingerprint = fmt.Sprintf("% X", sha256.Sum256(cert.Certificate[0]))
	return d, nil
}

func certificate(at netip.Addr, until time.Time) (tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return tls.Certificate{}, err
	}
	const clocksDiffer = 24 * time.Hour
	self := &x509.Certificate{
		Subject: pkix.Name{CommonName: "starling ui"}, IPAddresses: []net.IP{at.AsSlice()}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
		NotBefore: time.Now().Add(-clocksDiffer), NotAfter: until.Add(clocksDiffer),
	}
	der, err := x509.CreateCertificate(rand.Reader, self, self, key.Public(), key)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, err
}

// QRCode renders text as a QR code for a terminal, with two rows of the code per line of text. If
// colours is true, the code is black on white on any terminal. Otherwise, QRCode assumes a dark
// background.
func QRCode(text string, colours bool) (string, error) {
	code, err := qr.Encode(text, qr.L)
	if err != nil {
		return "", err
	}
	const margin = 4 // the quiet zone of ISO/IEC 18004
	var out strings.Builder
	for y := -margin; y < code.Size+margin; y += 2 {
		if colours {
			out.WriteString("\x1b[97;40m")
		}
		for x := -margin; x < code.Size+margin; x++ {
			switch upper, lower := code.Black(x, y), code.Black(x, y+1); {
			case upper && lower:
				out.WriteString(" ")
			case upper:
				out.WriteString("▄")
			case lower:
				out.WriteString("▀")
			default:
				out.WriteString("█")
			}
		}
		if colours {
			out.WriteString("\x1b[0m")
		}
		out.WriteString("\n")
	}
	return out.String(), nil
}
