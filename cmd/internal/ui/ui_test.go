package ui

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/cmd/internal/action"
	"github.com/starling-swarm/starling/cmd/internal/viewmodel"
)

var (
	noon     = time.Date(2026, 6, 3, 12, 0, 0, 0, time.UTC)
	loopback = netip.MustParseAddr("127.0.0.1")
	actions  = []string{"freeze", "unfreeze", "pause", "resume", "rollback", "restart", "retry", "pin", "unpin", "ship", "set", "invite", "revoke"}
)

// A visit is a page on a listener, with an action handler that only records its calls.
type visit struct {
	door     *Listener
	page     *Page
	ran      []action.Request
	unlocked bool
}

func visitAt(t *testing.T, d *Listener, err error) *visit {
	require.NoError(t, err)
	t.Cleanup(func() { _ = d.Close() }) // Serve may have closed it
	v := &visit{door: d, page: &Page{History: viewmodel.NewHistory(1 << 20)}}
	run := func(_ context.Context, q action.Request, d action.Dialog) error {
		if q.Kind == action.Revoke {
			if fmt.Fprintln(d.Err, "before"); !d.Confirm("sure?") {
				return errors.New("declined")
			}
		}
		v.ran = append(v.ran, q)
		_, err := fmt.Fprintln(d.Out, "output")
		return err
	}
	v.page.Actions = &ActionHandler{Unlocked: func() bool { return v.unlocked }, Open: func(passphrase []byte) (action.Run, error) {
		if len(passphrase) > 0 && string(passphrase) != "right" {
			return nil, ErrPassphrase
		}
		return run, nil
	}}
	return v
}

func local(t *testing.T) *visit { d, err := ListenLocal(0); return visitAt(t, d, err) }

func phone(t *testing.T, acts bool, life time.Duration) *visit {
	d, err := ListenRemote(loopback, acts, life)
	return visitAt(t, d, err)
}

// ask sends a request as the page itself would. headers holds additional name and value pairs.
func (v *visit) ask(path, body string, headers ...string) *httptest.ResponseRecorder {
	own := v.door.scheme + "://" + v.door.listener.Addr().String()
	r := httptest.NewRequest(map[bool]string{true: "GET", false: "POST"}[body == ""], own+path, strings.NewReader(body))
	headers = append([]string{"Host", r.Host, "Origin", own, "Sec-Fetch-Site", "same-origin", "Authorization", "Bearer " + v.door.token}, headers...)
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	r.Host = r.Header.Get("Host")
	w := httptest.NewRecorder()
	v.page.handler(context.Background(), v.door).ServeHTTP(deadlineRecorder{w}, r)
	return w
}

// deadlineRecorder is a ResponseRecorder that accepts write deadlines, like a real connection.
type deadlineRecorder struct{ *httptest.ResponseRecorder }

func (deadlineRecorder) SetWriteDeadline(time.Time) error { return nil }

const signed = `{"passphrase": "right", "rollout": 3, "reason": "--clear", "release": "--help", "robots": ["r7"], "component": "maps"}`

func TestCrossOriginRequestsAreRefused(t *testing.T) {
	for _, v := range []*visit{local(t), phone(t, true, time.Hour)} {
		for name, c := range map[string]struct {
			status  int
			headers []string
		}{
			"another site":             {403, []string{"Origin", "https://example.org"}},
			"another port":             {403, []string{"Origin", "http://127.0.0.1:1"}},
			"a sandbox":                {403, []string{"Origin", "null"}},
			"a link or an image":       {403, []string{"Origin", "", "Sec-Fetch-Site", "cross-site"}},
			"a name that points here":  {421, []string{"Host", "example.org", "Origin", v.door.scheme + "://example.org"}},
			"one that begins the same": {421, []string{"Host", "127.0.0.1.example.org", "Origin", ""}},
			"no token":                 {401, []string{"Authorization", ""}},
			"an empty one":             {401, []string{"Authorization", "Bearer "}},
			"that of another door":     {401, []string{"Authorization", "Bearer " + local(t).door.token}},
		} {
			for _, action := range actions {
				require.Equal(t, c.status, v.ask("/api/actions/"+action, signed, c.headers...).Code, "%s: %s", name, action)
			}
			for _, path := range []string{"hello", "stream", "events", "rollouts/1/curves", "members/a", "members/a/metrics", "members/a/logs", "members/a/settings", "members/a/changes", "members/a/audit", "selector", "jobs/1"} {
				require.Equal(t, c.status, v.ask("/api/"+path, "", c.headers...).Code, "%s: %s", name, path)
			}
		}
		require.Empty(t, v.ran)
		require.Equal(t, 200, v.ask("/api/actions/freeze", signed).Code)
		require.Equal(t, policy, v.ask("/", "", "Authorization", "").Header().Get("Content-Security-Policy"))
	}
	require.Equal(t, 200, local(t).ask("/api/hello", "", "Host", "localhost:9000", "Origin", "http://localhost:9000").Code, "through ssh -L")
	require.NotContains(t, policy, "unsafe")
}

// job sends a request, and decodes the job in its response.
func (v *visit) job(t *testing.T, path, body string) (j Job) {
	w := v.ask(path, body)
	require.Equal(t, 200, w.Code, w.Body.String())
	require.NoError(t, json.Unmarshal(w.Body.Bytes(), &j))
	return j
}

func TestAJobWaitsForItsAnswer(t *testing.T) {
	v := local(t)
	synctest.Test(t, func(t *testing.T) {
		j := v.job(t, "/api/actions/revoke", signed)
		require.Equal(t, Job{ID: j.ID, Output: []action.Block{{Kind: action.Text, Text: "before"}}, Question: "sure?"}, j)
		for range 2 * abandonAfter / pollWait {
			require.Equal(t, j, v.job(t, "/api/jobs/"+j.ID, "{}"))
		}
		require.True(t, v.job(t, "/api/actions/freeze", signed).Ended, "a freeze waits for no other action")
		require.Len(t, v.ran, 1)
		for range 2 { // a repeated answer has no effect
			require.Equal(t, Job{ID: j.ID, Output: []action.Block{{Kind: action.Text, Text: "output"}}, Ended: true}, v.job(t, "/api/jobs/"+j.ID+"?answer=yes", "{}"))
		}

		declined, abandoned := v.job(t, "/api/actions/revoke", signed), v.job(t, "/api/actions/revoke", signed)
		require.NotNil(t, v.job(t, "/api/jobs/"+declined.ID+"?answer=no", "{}").Problem)
		time.Sleep(abandonAfter + time.Second)
		require.NotNil(t, v.job(t, "/api/jobs/"+abandoned.ID+"?answer=yes", "{}").Problem)
		require.Len(t, v.ran, 2)

		time.Sleep(keepResult)
		require.Contains(t, v.ask("/api/jobs/"+j.ID, "{}").Body.String(), "no longer available")
	})
}

func TestAnInviteIsSeparateFromTheOutput(t *testing.T) {
	j := local(t).job(t, "/api/actions/invite", signed)
	require.Equal(t, Job{ID: j.ID, Output: []action.Block{}, Ended: true, Invite: "output", QRPath: j.QRPath, QRSize: 21}, j)
	require.True(t, strings.HasPrefix(j.QRPath, "M0 0h1v1h-1zM1 0h1v1h-1z"), "a QR code starts with a finder pattern")
}

func TestOnlyALocalFreezeNeedsNoPassphrase(t *testing.T) {
	here, there := local(t), phone(t, true, time.Hour)
	for _, unlocked := range []bool{false, true} {
		for _, v := range []*visit{here, there} {
			v.unlocked = unlocked
			for _, action := range actions {
				v.ask("/api/actions/"+action, `{}`)
			}
		}
	}
	require.Equal(t, []action.Request{{Kind: action.Freeze}}, here.ran)
	require.Empty(t, there.ran)
}

func TestPhoneAccessIsRestrictedAndExpires(t *testing.T) {
	looks := phone(t, false, time.Hour)
	for _, action := range actions {
		require.Contains(t, looks.ask("/api/actions/"+action, signed).Body.String(), "is read-only")
	}
	require.Contains(t, looks.ask("/api/members/a/logs", "").Body.String(), "not encrypted")
	for _, path := range []string{"settings", "audit"} {
		require.Contains(t, looks.ask("/api/members/a/"+path, "").Body.String(), "is read-only")
	}
	require.Contains(t, looks.ask("/api/jobs/1?answer=yes", "{}").Body.String(), "is read-only")
	require.Empty(t, looks.ran)

	acts, here := phone(t, true, time.Hour), local(t)
	for range maxWrong {
		require.Contains(t, acts.ask("/api/actions/pause", `{"passphrase": "guess"}`).Body.String(), "wrong passphrase for")
		here.ask("/api/actions/pause", `{"passphrase": "guess"}`)
	}
	require.Contains(t, acts.ask("/api/actions/pause", signed).Body.String(), "too many wrong passphrases")
	require.Equal(t, 200, here.ask("/api/actions/freeze", signed).Code, "nobody is locked out of a freeze on the laptop")

	late := phone(t, false, -time.Second)
	require.Contains(t, late.ask("/api/hello", "").Body.String(), "has expired")
	require.NoError(t, late.door.Serve(t.Context(), late.page))
}

// This test uses a real socket on loopback.
func TestPhoneListenerUsesThePrintedCertificate(t *testing.T) {
	v := phone(t, true, time.Hour)
	ctx, stop := context.WithCancel(t.Context())
	served := make(chan error, 1)
	go func() { served <- v.door.Serve(ctx, v.page) }()
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	answer, err := client.Get(v.door.URL())
	require.NoError(t, err)
	require.NoError(t, answer.Body.Close())
	require.Equal(t, v.door.Fingerprint, fmt.Sprintf("% X", sha256.Sum256(answer.TLS.PeerCertificates[0].Raw)))
	stop()
	require.NoError(t, <-served)
}

func TestHistoryPlaybackKeepsItsTiming(t *testing.T) {
	v := local(t)
	for i, second := range []time.Duration{0, 4, 6, 7, 22} {
		require.NoError(t, v.page.History.Add(&viewmodel.Change{Time: noon.Add(second * time.Second), KeyFrame: true, Head: &viewmodel.Head{Swarm: fmt.Sprint(i)}}))
	}
	synctest.Test(t, func(t *testing.T) {
		played := func(second time.Duration, speed int) (out string) {
			for f, err := range v.page.play(t.Context(), noon.Add(second*time.Second), speed) {
				require.NoError(t, err)
				out += fmt.Sprintf("%s@%s ", f.Head.Swarm, f.Time.Sub(noon))
			}
			return out
		}
		began := time.Now()
		require.Equal(t, "0@0s 1@5s 3@10s 3@15s 3@20s 4@22s ", played(-60, 10))
		require.Equal(t, 5*playEvery, time.Since(began))
		require.Equal(t, "2@6s ", played(6, 0))
		require.Equal(t, "4@22s ", played(99, 0))
	})
	require.Regexp(t, `^event: change\ndata: \{.*"whole":true.*"swarm":"4".*\n\nevent: end\n`, v.ask("/api/stream", "").Body.String())
	require.Equal(t, 400, v.ask("/api/stream?at=0&speed=-1", "").Code)
}

func TestThePageIsSmall(t *testing.T) {
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	require.NoError(t, fs.WalkDir(dist, ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		f, err := dist.Open(path)
		if err == nil {
			_, err = io.Copy(z, f)
		}
		return err
	}))
	require.NoError(t, z.Close())
	t.Log(packed.Len(), "bytes in gzip")
	require.LessOrEqual(t, packed.Len(), 150_000)
}
