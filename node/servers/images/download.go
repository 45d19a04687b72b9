package images

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"quorate/internal/catalog"
	"quorate/internal/proxy"
	"quorate/internal/rpcerr"
)

// chunkTimeout limits the transfer of one chunk, and the wait for a web server's response.
const chunkTimeout = 2 * time.Minute

// download makes the file at a URL the latest upload, and returns its ID. Errors name only the host, because a URL may contain a token.
func (s *Server) download(ctx context.Context, address string) (string, error) {
	fetching, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	request, err := http.NewRequestWithContext(fetching, http.MethodGet, strings.TrimSpace(address), nil)
	if err != nil || request.URL.Host == "" || request.URL.Scheme != "http" && request.URL.Scheme != "https" {
		return "", rpcerr.Invalid(catalog.ImageURLInvalid.Err())
	}
	failed := func(err error) error {
		if wrapper, is := errors.AsType[*url.Error](err); is {
			err = wrapper.Err
		}
		return rpcerr.Refused(catalog.ImageNotDownloaded.Err(request.URL.Host, err))
	}
	stall := time.AfterFunc(chunkTimeout, func() { cancel(fmt.Errorf("it has stalled for %v", chunkTimeout)) })
	defer stall.Stop()
	client := &http.Client{Transport: &http.Transport{Proxy: proxy.For, DisableKeepAlives: true, DisableCompression: true}}
	response, err := client.Do(request)
	if err != nil {
		return "", failed(err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return "", failed(fmt.Errorf("%d %s", response.StatusCode, http.StatusText(response.StatusCode)))
	}
	u, err := s.BeginUpload(ctx, "", max(response.ContentLength, 0))
	for err == nil {
		stall.Reset(chunkTimeout)
		data, readErr := io.ReadAll(io.LimitReader(response.Body, ChunkSize))
		switch {
		case readErr != nil:
			return "", failed(readErr)
		case len(data) == 0:
			_, err = s.FinishUpload(ctx, u.Id)
			return u.Id, err
		}
		u, err = s.WriteUpload(u.Id, u.Received, data)
	}
	return "", err
}
