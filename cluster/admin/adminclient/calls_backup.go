package adminclient

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"

	"hawser/cluster/admin/api"
)

const mediaBackup = "application/octet-stream"

// Backup writes a backup of the cluster's data and settings to w. The backup contains the secrets of
// tenants. If Backup returns an error, the data written to w is incomplete. The duration depends on the
// amount of data, so ctx should not have a short deadline.
func (c *Client) Backup(ctx context.Context, w io.Writer) error { return c.downloadBackup(ctx, w, nil) }

// BackupWithSecrets is like Backup, but includes the node-wide secrets, so w must encrypt the data.
// Releases that cannot include them refuse the request.
func (c *Client) BackupWithSecrets(ctx context.Context, w io.Writer) error {
	return c.downloadBackup(ctx, w, url.Values{"secrets": {"1"}})
}

func (c *Client) downloadBackup(ctx context.Context, w io.Writer, query url.Values) error {
	response, err := c.do(ctx, &request{method: post, path: "/v1/backup", query: query, accept: mediaBackup})
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if _, err := io.Copy(w, response.Body); err != nil {
		return fmt.Errorf("adminclient: the backup is incomplete: %w", err)
	}
	return nil
}

// SettingsChoice tells [Client.RestoreBackup] what to do with the shared settings. The choice is
// api.RestoreSettings or api.KeepSettings.
func SettingsChoice(choice string) Option { return func(o *options) { o.settings = choice } }

// RestoreBackup uploads a backup that Backup has written, and waits until the cluster has restored
// it. If the restore would replace existing data and overwrite is false, it fails with the reason
// api.ReasonPreconditionFailed. It accepts the options DryRun and SettingsChoice.
//
// RestoreBackup does not retry, but a failed restore can be repeated. Once the upload is complete,
// canceling ctx does not stop the restore.
func (c *Client) RestoreBackup(ctx context.Context, backup io.Reader, overwrite bool, opts ...Option) (*api.Restored, error) {
	r := request{method: post, path: "/v1/restore", query: url.Values{}}
	for _, o := range opts {
		o(&r.option)
	}
	if overwrite {
		r.query.Set("overwrite", "1")
	}
	if r.option.settings != "" {
		r.query.Set("settings", r.option.settings)
	}
	at := c.findResponsive(ctx, c.currentURL(), headStart)
	c.preferURL(at)
	upload, err := c.buildRequest(ctx, &r, at)
	if err != nil {
		return nil, err
	}
	upload.Body, upload.ContentLength = io.NopCloser(backup), -1
	upload.Header.Set("Content-Type", mediaBackup)
	upload.Header.Set("Expect", "100-continue") // a caller without the admin role gets the error before the upload
	response, err := c.http.Do(upload)
	if err != nil {
		return nil, fmt.Errorf("adminclient: %w", err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, readError(response)
	}
	done := new(api.Restored)
	if err := json.NewDecoder(io.LimitReader(response.Body, maxResponseBytes)).Decode(done); err != nil {
		return nil, fmt.Errorf("adminclient: the restore succeeded, but the response cannot be read: %w", err)
	}
	return done, nil
}
