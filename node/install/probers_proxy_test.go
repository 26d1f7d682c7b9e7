package install

import (
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestProbesUseNoProxy(t *testing.T) {
	if os.Getenv("PROBE_URL") != "" { // net/http reads the proxy variables once per process
		require.NoError(t, HTTPProbe{URL: os.Getenv("PROBE_URL")}.Probe(t.Context()))
		return
	}
	proxy := httptest.NewServer(http.NotFoundHandler())
	defer proxy.Close()
	app := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer app.Close()
	t.Setenv("http_proxy", proxy.URL)
	t.Setenv("HTTP_PROXY", proxy.URL)
	t.Setenv("no_proxy", "")
	t.Setenv("NO_PROXY", "")

	command := ExecProbe{Argv: []string{"sh", "-c", `test -z "$http_proxy$HTTP_PROXY$ALL_PROXY"`}, Env: []string{"ALL_PROXY=" + proxy.URL}}
	require.NoError(t, command.Probe(t.Context()))

	t.Setenv("PROBE_URL", strings.Replace(app.URL, "127.0.0.1", "0.0.0.0", 1)) // net/http exempts loopback addresses
	out, err := exec.Command(os.Args[0], "-test.run=^TestProbesUseNoProxy$").CombinedOutput()
	require.NoError(t, err, string(out))
}
