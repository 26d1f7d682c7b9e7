package main

import (
	"archive/tar"
	"bufio"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"fmt"
	"io"
	"net/textproto"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	cdx "github.com/CycloneDX/cyclonedx-go"
	"github.com/stretchr/testify/require"
	debversion "pault.ag/go/debian/version"

	"github.com/starling-swarm/starling/artifacts/slowtest"
)

// program stands in for all three programs. It prints its version, or writes a man page and a unit.
const program = `package main

import ("os"; _ "example.com/library/inner")

var packageVersion string

func main() {
	if len(os.Args) == 1 {
		os.Stdout.WriteString(packageVersion)
		return
	}
	for dir, name := range map[string]string{"/usr/share/man/man1/": "starling.1", "/lib/systemd/system/": "starlingd.service"} {
		os.MkdirAll(os.Args[2]+dir, 0o755)
		os.WriteFile(os.Args[2]+dir+name, []byte(os.Args[3]), 0o600)
	}
}
`

// passing is a runner that finds no stale step.
const passing = "exit 0\n"

// A project is a small repository with Starling's layout.
type project struct {
	t *testing.T
	repository
}

func newProject(t *testing.T) project {
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("needs git")
	}
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	p := project{t, repository{t.TempDir()}}
	for name, text := range map[string]string{
		"go.mod":                                "module example.com/starling\ngo 1.26\nrequire example.com/library v1.2.3\nreplace example.com/library => ./library\n",
		"library/go.mod":                        "module example.com/library\n",
		"library/LICENSE":                       "the module's licence",
		"library/inner/inner.go":                "package inner\n",
		"library/inner/NOTICE.txt":              "the package's notice",
		"library/unused/LICENSE":                "the licence of an unused package",
		"cmd/starling/main.go":                  program,
		"cmd/starlingd/main.go":                 program,
		"cmd/netsim/main.go":                    program,
		"cmd/docs/README.md":                    "the manual",
		"cmd/internal/ui/dist/licences.txt":     "== preact\n\nthe page's licence\n",
		"cmd/internal/ui/web/package-lock.json": `{"packages": {"node_modules/preact": {"version": "11.0.0"}}}`,
		".gitignore":                            "/dist/\n.DS_Store\n",
		".ci/long":                              passing,
	} {
		p.write(name, text)
	}
	require.NoError(t, os.CopyFS(p.path("cmd/package/debian"), os.DirFS("../debian")))
	p.write("cmd/package/netsim.1", "@DAY@")
	p.write("cmd/package/starlingd.8", "@DAY@")
	p.git("init")
	p.commit()
	return p
}

func (p project) write(name, text string) {
	require.NoError(p.t, os.MkdirAll(filepath.Dir(p.path(name)), 0o755))
	require.NoError(p.t, os.WriteFile(p.path(name), []byte(text), 0o644))
}

func (p project) git(args ...string) {
	identity := []string{"-c", "user.name=Starling Tests", "-c", "user.email=tests@example.com"}
	_, err := p.output([]string{"GIT_COMMITTER_DATE=2027-01-05T12:00:00Z"}, "git", append(identity, args...)...)
	require.NoError(p.t, err)
}

func (p project) commit() {
	p.git("add", ".")
	p.git("commit", "--allow-empty", "-m", "change")
}

// build runs the packager, checks its exit code, and returns its errors.
func (p project) build(code int, args ...string) string {
	p.t.Helper()
	var errOut strings.Builder
	require.Equal(p.t, code, run(append([]string{p.root}, args...), io.Discard, &errOut), errOut.String())
	return errOut.String()
}

func (p project) dist() tree {
	files := tree{}
	require.NoError(p.t, files.copyFrom(p.path("dist"), "", false))
	return files
}

func untar(t *testing.T, archive []byte) tree {
	unzipped, err := gzip.NewReader(bytes.NewReader(archive))
	require.NoError(t, err)
	files, r := tree{}, tar.NewReader(unzipped)
	for {
		h, err := r.Next()
		if err == io.EOF {
			return files
		}
		require.NoError(t, err)
		data, err := io.ReadAll(r)
		require.NoError(t, err)
		files[h.Name] = file{data: data, executable: h.Mode&0o111 != 0, link: h.Linkname}
	}
}

type packageFields struct {
	Version    debversion.Version
	Maintainer string
}

// openPackage returns the fields and the files of a Debian package. The step "packages" also checks
// the format with dpkg and lintian.
func openPackage(t *testing.T, deb []byte) (packageFields, tree) {
	const headerSize = 60
	members := map[string][]byte{}
	for deb = deb[len("!<arch>\n"):]; len(deb) > 0; {
		header := strings.Fields(string(deb[:headerSize]))
		size, err := strconv.Atoi(header[5])
		require.NoError(t, err)
		members[header[0]], deb = deb[headerSize:][:size], deb[headerSize+size+size%2:]
	}
	control, err := textproto.NewReader(bufio.NewReader(bytes.NewReader(append(untar(t, members["control.tar.gz"])["./control"].data, '\n')))).ReadMIMEHeader()
	require.NoError(t, err)
	version, err := debversion.Parse(control.Get("Version"))
	require.NoError(t, err)
	return packageFields{version, control.Get("Maintainer")}, untar(t, members["data.tar.gz"])
}

func TestGateRefusesACommit(t *testing.T) {
	for name, c := range map[string]struct {
		runner, uncommitted, want string
	}{
		"with stale steps": {
			runner: `echo "$@"; exit 1`,
			want:   "has not passed the release checks:\n--stale mutants planted generated released thefts boots arm machines outside\n",
		},
		"whose record is invalid": {runner: "echo edited >&2; exit 2", want: "edited"},
		"with a changed file":     {runner: passing, uncommitted: "cmd/docs/README.md", want: " M cmd/docs/README.md"},
		"with a new file":         {runner: passing, uncommitted: "cmd/starling/new.go", want: "?? cmd/starling/new.go"},
	} {
		t.Run(name, func(t *testing.T) {
			p := newProject(t)
			p.write(".ci/long", c.runner)
			p.commit()
			p.git("tag", "v1.0.0")
			if c.uncommitted != "" {
				p.write(c.uncommitted, "package main\n")
			}
			message := p.build(exitFailed, "amd64")
			require.Contains(t, message, c.want)
			require.Contains(t, message, "--snapshot")
			require.NoDirExists(t, p.path("dist"))
		})
	}
}

func TestInvalidArgumentsAreRefused(t *testing.T) {
	p := project{t, repository{t.TempDir()}}
	for _, args := range []string{"v1.0.0", "riscv64", "1.0/0", "1.0.0 macos-arm64", "1.0.0 --snapshot"} {
		require.Contains(t, p.build(exitUsage, strings.Fields(args)...), "usage:", args)
	}
}

func TestReleaseIsCompleteAndReproducible(t *testing.T) {
	slowtest.Skip(t)
	p := newProject(t)
	p.git("tag", "v1.0.0-rc.1")
	p.write("dist/starling_0.9_amd64.deb", "a previous build")
	p.build(0, "amd64", "macos-arm64")
	dist := p.dist()
	const prefix = "starling_1.0.0-rc.1_"
	names := []string{prefix + "amd64.deb", prefix + "linux_amd64.tar.gz", prefix + "macos_arm64.tar.gz", prefix + "sbom.cdx.json", prefix + "third-party.txt"}
	require.Equal(t, append([]string{checksumFile}, names...), dist.names())
	for _, name := range names {
		require.Contains(t, string(dist[checksumFile].data), fmt.Sprintf("%x  %s\n", sha256.Sum256(dist[name].data), name))
	}

	fields, files := openPackage(t, dist[names[0]].data)
	require.Equal(t, "1.0.0~rc.1", fields.Version.String())
	require.Equal(t, "2027-01-05", string(files["./lib/systemd/system/starlingd.service"].data))
	require.True(t, files["./usr/bin/starlingd"].executable)
	require.Subset(t, files.names(), []string{"./", "./usr/bin/", "./" + manDir + "man8/starlingd.8.gz", "./" + docDir + "cmd/docs/README.md"})
	if runtime.GOOS == "linux" && runtime.GOARCH == "amd64" {
		starling := filepath.Join(t.TempDir(), "starling")
		require.NoError(t, os.WriteFile(starling, files["./usr/bin/starling"].data, 0o755))
		version, err := p.output(nil, starling)
		require.NoError(t, err)
		require.Equal(t, "1.0.0-rc.1", version)
	}

	mac := untar(t, dist[names[2]].data)
	require.Equal(t, "\xcf\xfa\xed\xfe", string(mac[prefix+"macos_arm64/bin/starling"].data[:4]), "a Mach-O program")
	for name := range mac {
		require.Regexp(t, `^[^/]+/(bin|share)/.*[^/]$`, name, "no units, and no entries that would change existing directories")
	}

	var bom cdx.BOM
	require.NoError(t, cdx.NewBOMDecoder(bytes.NewReader(dist[names[3]].data), cdx.BOMFileFormatJSON).Decode(&bom))
	var urls []string
	for _, c := range *bom.Components {
		urls = append(urls, c.PackageURL)
	}
	require.Subset(t, urls, []string{"pkg:golang/example.com/library@v1.2.3", "pkg:npm/preact@11.0.0"})
	require.True(t, slices.ContainsFunc(urls, func(url string) bool { return strings.HasPrefix(url, "pkg:golang/stdlib@1.") }))
	notices := string(dist[names[4]].data)
	for _, text := range []string{"the module's licence", "the package's notice", "the page's licence", "The Go Authors"} {
		require.Contains(t, notices, text)
	}
	require.NotContains(t, notices, "an unused package")

	// Another person builds the same commit in another directory, with other settings.
	other := project{t, repository{t.TempDir()}}
	p.git("clone", ".", other.root)
	other.write("cmd/docs/.DS_Store", "ignored")
	require.NoError(t, os.Chmod(other.path("cmd/docs/README.md"), 0o600))
	for name, value := range map[string]string{"GOFLAGS": "-buildvcs=false -tags=x", "GOAMD64": "v3", "GOARCH": "arm64", "DEBEMAIL": "a@example.com", "SOURCE_DATE_EPOCH": "1"} {
		t.Setenv(name, value)
	}
	other.build(0, "macos-arm64", "amd64")
	require.Equal(t, string(dist[checksumFile].data), string(other.dist()[checksumFile].data))
}

// Each step of a project's life gives a version that dpkg sorts after the previous one.
func TestVersionComesFromTheRepository(t *testing.T) {
	slowtest.Skip(t)
	p := newProject(t)
	var previous debversion.Version
	built := func(pattern string, args ...string) {
		t.Helper()
		p.build(0, append(args, "amd64")...)
		dist := p.dist()
		name := dist.names()[1]
		require.Regexp(t, "^starling_"+pattern+`_amd64\.deb$`, name)
		fields, _ := openPackage(t, dist[name].data)
		require.Positive(t, debversion.Compare(fields.Version, previous), "%s after %s", fields.Version, previous)
		previous = fields.Version
	}
	built(`0\.0\.0-20270105120000-[0-9a-f]{12}`)
	p.git("tag", "v1.0.0-rc.1")
	built(`1\.0\.0-rc\.1`)
	p.commit()
	p.git("tag", "v1.0.0")
	built(`1\.0\.0`)
	built(`1\.0\.0\+snapshot`, "--snapshot")
	p.write(".ci/long", "exit 1")
	p.commit()
	p.write("cmd/docs/README.md", "edited")
	built(`1\.0\.1-0\.20270105120000-[0-9a-f]{12}\+dirty`, "--snapshot")
}

func TestVersionArgumentBuildsAPackageWithoutGitOrGate(t *testing.T) {
	slowtest.Skip(t)
	p := newProject(t)
	p.write(".ci/long", "exit 1")
	require.NoError(t, os.RemoveAll(p.path(".git")))
	t.Chdir(t.TempDir())
	t.Setenv("SOURCE_DATE_EPOCH", "86400")
	t.Setenv("DEBFULLNAME", "Fleet Team")
	t.Setenv("DEBEMAIL", "fleet@example.com")
	p.build(0, "2.1-3", "amd64")
	data, err := os.ReadFile("starling_2.1-3_amd64.deb")
	require.NoError(t, err)
	fields, files := openPackage(t, data)
	require.Equal(t, "2.1-3", fields.Version.String())
	require.Equal(t, "Fleet Team <fleet@example.com>", fields.Maintainer)
	require.Equal(t, "1970-01-02", string(files["./lib/systemd/system/starlingd.service"].data))
	require.Contains(t, files, "./"+docDir+"cmd/docs/README.md")

	require.NoError(t, os.Remove(p.path("library/LICENSE")))
	require.NoError(t, os.Remove(p.path("library/inner/NOTICE.txt")))
	require.Contains(t, p.build(exitFailed, "2.2", "amd64"), "example.com/library has no licence file")
}

// The manual may promise only the steps that the gate enforces.
func TestManualListsTheRequiredSteps(t *testing.T) {
	page, err := os.ReadFile("../../docs/testing.md")
	require.NoError(t, err)
	var listed []string
	for _, row := range regexp.MustCompile("(?m)^\\| `(\\w+)` \\|").FindAllSubmatch(page, -1) {
		listed = append(listed, string(row[1]))
	}
	require.ElementsMatch(t, requiredSteps, listed)
}
