package api

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"

	"github.com/starling-swarm/starling/node"
)

// postCollect removes unneeded images, or only lists them in a dry run.
func (s *Server) postCollect(r *http.Request, q collectRequest) (any, error) {
	return s.n.Collect(r.Context(), q.DryRun)
}

// A collectRequest requests the removal of unneeded images.
type collectRequest struct {
	DryRun bool `json:"dry_run"`
}

// getBundle streams a release as a .star file. The delta packs that lead to the release are
// included only with ?packs=true, because older clients cannot read such a file. If the export
// fails midway, the connection closes before Content-Length bytes are sent.
func (s *Server) getBundle(w http.ResponseWriter, r *http.Request) {
	packs, err := boolParameter(r, "packs")
	if err != nil {
		s.fail(w, err)
		return
	}
	e, err := s.n.Export(r.Context(), r.PathValue("component"), r.PathValue("version"), packs)
	if err != nil {
		s.fail(w, err)
		return
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Content-Length", strconv.FormatInt(e.Bytes(), 10))
	if err := e.Write(r.Context(), w); err != nil {
		s.log.Warn("export aborted", "release", e.Release().Describe(), "err", err)
	}
	if err := e.Close(); err != nil {
		s.log.Warn("cannot close the exported images", "err", err)
	}
}

// Stored returns the images in the node's cache. Images that are installed in the node's A/B slots
// are not included.
func (c *Client) Stored(ctx context.Context) (*node.StoreView, error) {
	return get[node.StoreView](ctx, c, "/v1/store")
}

// VerifyStore makes the node read and verify all of its images.
func (c *Client) VerifyStore(ctx context.Context) (*node.StoreCheck, error) {
	return post[node.StoreCheck](ctx, c, "/v1/store/verify", struct{}{})
}

// Collect removes unneeded images. With dryRun it only lists them.
func (c *Client) Collect(ctx context.Context, dryRun bool) (*node.Collected, error) {
	return post[node.Collected](ctx, c, "/v1/store/gc", collectRequest{dryRun})
}

// RemoveRelease removes the images of a release from the node's cache. Slots are not affected.
func (c *Client) RemoveRelease(ctx context.Context, component, version string) (*node.Collected, error) {
	return post[node.Collected](ctx, c, "/v1/releases/"+url.PathEscape(component)+"/"+url.PathEscape(version)+"/rm", struct{}{})
}

// Export writes a release to w as a .star file. If packs is set, the file includes the available
// delta packs that lead to the release. The callback progress, which may be nil, receives the
// number of bytes copied and the total. Export does not verify the data; bundle.Open does.
func (c *Client) Export(ctx context.Context, component, version string, packs bool, w io.Writer, progress func(done, total int64)) error {
	path := "/v1/releases/" + url.PathEscape(component) + "/" + url.PathEscape(version) + "/bundle?packs=" + strconv.FormatBool(packs)
	resp, err := c.open(ctx, http.MethodGet, path, "", nil)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	from := &progressReader{r: resp.Body, total: resp.ContentLength, progress: progress}
	_, err = io.Copy(w, from)
	if err != nil && from.readErr == nil { // the write to w failed
		return ProblemOf(fmt.Errorf("write %s %s: %w", component, version, err))
	}
	if err == nil && from.done == from.total {
		return nil
	}
	// A response that has begun cannot carry an error. The node remembers damage, so a second request gets it.
	again, cause := c.open(ctx, http.MethodGet, path, "", nil)
	if cause != nil {
		return cause
	}
	again.Body.Close()
	return &Problem{
		Schema: ProblemSchema, Code: Failed, Reason: fmt.Sprintf("the agent aborted the export of %s %s", component, version), err: err,
		Next: "to see the cause, run: starling logs --daemon; to check for damage, run: starling store verify",
	}
}

// A progressReader reports how many bytes have been read.
type progressReader struct {
	r           io.Reader
	done, total int64
	progress    func(done, total int64)
	readErr     error // the read error of r, other than io.EOF
}

func (c *progressReader) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	if c.done += int64(n); c.progress != nil {
		c.progress(c.done, c.total)
	}
	if err != nil && err != io.EOF {
		c.readErr = err
	}
	return n, err
}
