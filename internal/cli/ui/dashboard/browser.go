package dashboard

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"time"
)

// openerTimeout is how long to wait for the opener to fail. Some openers run for as long as the
// browser does.
const openerTimeout = 2 * time.Second

// OpenBrowser opens link in the user's browser.
func OpenBrowser(ctx context.Context, link string) error {
	var command []string
	switch runtime.GOOS {
	case "darwin":
		command = []string{"open", link}
	case "windows":
		command = []string{"rundll32", "url.dll,FileProtocolHandler", link}
	default:
		if os.Getenv("DISPLAY") == "" && os.Getenv("WAYLAND_DISPLAY") == "" {
			return errors.New("there is no display; open the link yourself")
		}
		command = []string{"xdg-open", link}
	}
	opener := exec.Command(command[0], command[1:]...)
	if err := opener.Start(); err != nil {
		return fmt.Errorf("%w; open the link yourself", err)
	}
	ended := make(chan error, 1)
	go func() { ended <- opener.Wait() }()
	select {
	case err := <-ended:
		if err != nil {
			return fmt.Errorf("%s: %w; open the link yourself", command[0], err)
		}
	case <-time.After(openerTimeout):
	case <-ctx.Done():
	}
	return nil
}
