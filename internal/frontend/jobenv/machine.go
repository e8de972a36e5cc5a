package jobenv

import (
	"regexp"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
)

// anyOf returns a pattern for a whole name. In the alternatives, * stands for any text.
func anyOf(alternatives string) *regexp.Regexp {
	joined := strings.Join(strings.Fields(alternatives), "|")
	return regexp.MustCompile("^(" + strings.ReplaceAll(joined, "*", ".*") + ")$")
}

// provided matches the variables that a task or its shell sets for itself.
var provided = anyOf(`PATH HOME PWD OLDPWD SHELL SHLVL TMPDIR HOSTNAME _ SLURM* MESHNODE_*
	CUDA_VISIBLE_DEVICES *_NUM_THREADS VECLIB_MAXIMUM_THREADS`)

// The other variables that describe a machine. Their values would be wrong on a worker.
var (
	session = anyOf(`USER LOGNAME HOST HOSTTYPE MACHTYPE OSTYPE NAME MAIL TMP TEMP LANGUAGE LC_* TERM TERM_* TERMINFO* COLORTERM
		COLUMNS LINES LS_COLORS LSCOLORS LESS* PAGER EDITOR VISUAL BROWSER HIST(FILE|SIZE|FILESIZE|CONTROL) PS[0-4] PROMPT_COMMAND
		ENV BASH_* BASHOPTS SHELLOPTS ZSH* ZDOTDIR DISPLAY WAYLAND_* XAUTHORITY XDG_* DBUS_* DESKTOP_* GNOME_* KDE_* GTK_* VTE_*
		SESSION_MANAGER WINDOWID SSH_* GPG_* KRB5CCNAME SUDO_* TMUX* STY MOTD_SHOWN SYSTEMD_* VSCODE_* ITERM_* WSL* WT_* XPC_* __*
		SBATCH_* SALLOC_* (?i:(http|https|ftp|all|no)_proxy) SSL_CERT_* *_CA_BUNDLE`)
	software = anyOf(`LD_* DYLD_* (MAN|INFO|C|F|LIBRARY_|PKG_CONFIG_|CMAKE_PREFIX_|C_INCLUDE_|CPLUS_INCLUDE_)PATH
		PYTHON(PATH|HOME|STARTUP|USERBASE) PERL5LIB R_HOME R_LIBS* JAVA_HOME GOROOT GOPATH CUDA_(HOME|PATH|ROOT)
		VIRTUAL_ENV* CONDA_* _CONDA_* _CE_* MAMBA_* PYENV_* NVM_* HOMEBREW_*
		MODULE(PATH*|SHOME|S_*) LOADEDMODULES* LMOD* _LMFILES_* _ModuleTable* EB(ROOT|VERSION|DEVEL)*`)
	devices = anyOf(`*_VISIBLE_DEVICES GPU_DEVICE_ORDINAL NVIDIA_(DRIVER|REQUIRE)_* *_SOCKET_IFNAME`)
)

// describesMachine reports whether a variable travels only if the user passes it by name. The locale is the user's
// choice, and changes what sort, grep and wc print.
func describesMachine(name string) bool {
	if shellcmd.IsLocaleVar(name) {
		return false
	}
	matches := func(names *regexp.Regexp) bool { return names.MatchString(name) }
	return slices.ContainsFunc([]*regexp.Regexp{provided, session, software, devices}, matches)
}
