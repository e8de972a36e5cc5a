package needs

import (
	"cmp"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// Interpreter is the environment variable that selects the Python of the tests. The default is
// python3.
const Interpreter = "MESHNODE_TEST_PYTHON"

// Python returns an interpreter that can import the Python package's dependencies and the given
// modules. It calls NotRun if there is none.
func Python(t testing.TB, modules ...string) string {
	t.Helper()
	python := cmp.Or(os.Getenv(Interpreter), "python3")
	probe := "import " + strings.Join(append([]string{"cloudpickle"}, modules...), ", ") +
		"; assert int(cloudpickle.__version__.split('.')[0]) >= 3"
	if err := exec.Command(python, "-c", probe).Run(); err != nil {
		NotRun(t, "set %s to a Python with the packages of python/tests/requirements.txt (%s: %v)", Interpreter, python, err)
	}
	return python
}

// interpreter311 is the environment variable that selects the result of Python311. The default is python3.11.
const interpreter311 = "MESHNODE_TEST_PYTHON311"

// Python311 returns a Python 3.11 with cloudpickle, to load functions that such a Python has pickled. Without one, it
// calls NotRun.
func Python311(t testing.TB) string {
	t.Helper()
	python := cmp.Or(os.Getenv(interpreter311), "python3.11")
	if err := exec.Command(python, "-c", "import cloudpickle, sys; assert sys.version_info[:2] == (3, 11)").Run(); err != nil {
		NotRun(t, "set %s to a Python 3.11 with cloudpickle (%s: %v)", interpreter311, python, err)
	}
	return python
}
