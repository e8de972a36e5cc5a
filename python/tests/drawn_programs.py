"""Draws small programs from what people do at the top of a script and in the tasks of a pool.

A program has several steps, each with a function that the pool maps over a few numbers. Every line that a step prints
and every file that it writes has the step's name, so a difference can be attributed. To see the program of a seed:

    python drawn_programs.py 7
"""

from __future__ import annotations

import random
import re
import sys
import textwrap
from collections.abc import Mapping
from typing import NamedTuple

# The variables of every program's shell, and the files in its directory.
VARIABLES = {"RATE": "5", "TITLE": "two words, = and é", "EMPTY": "", "TZ": "XYZ-7", "SERVICE_TOKEN": "a8Xq31mZr07k"}
FILES = {
    "input.txt": "one\ntwo\n",
    "config.py": 'import os\nRATE = int(os.environ.get("RATE", 1))\nlevel = 1\noptions = {"a": 1}\n',
}

_IMPORTS = """\
import collections, ctypes, decimal, functools, gzip, json, locale, logging, logging.handlers, mmap, os, pathlib
import random, shutil, socket, sqlite3, subprocess, sys, tempfile, time, warnings
"""


class Step(NamedTuple):
    """Something that a program does. In its code, NAME stands for a name of its own."""

    task: str  # the body of a function of i
    before: str = ""  # runs before the pool starts
    between: str = ""  # runs between two calls of the pool
    after: str = ""  # an expression that is printed after the pool has ended
    cause: str = ""  # if set, the step may differ, provided that a warning or an error matches this pattern


# In a step's code, <<a|b>> draws one of the alternatives.
STEPS: Mapping[str, Step] = {
    # Variables
    "variable": Step("return <<os.environ.get|os.getenv>>(<<'RATE'|'TITLE'|'EMPTY'|'UNSET'>>, 'default')"),
    "variableattop": Step("return NAME_value * i", "NAME_value = int(os.environ.get('RATE', 1))"),
    "variableinmodule": Step("return config.RATE * i", "import config"),
    "variableinlateimport": Step("from config import RATE\nreturn RATE * i"),
    "variableset": Step("return os.environ['NAME']", "<<os.environ['NAME'] = 'x'|os.environ.setdefault('NAME', 'x')>>"),
    "variableremoved": Step("return 'TITLE' in os.environ", "os.environ.pop('TITLE')"),
    "variableinshell": Step("return subprocess.check_output('echo $RATE $TITLE', shell=True)"),
    "credential": Step("return os.environ.get('SERVICE_TOKEN')", cause="SERVICE_TOKEN"),
    "timezone": Step("return time.strftime('%H %Z', time.localtime(i))"),
    "arguments": Step("return sys.argv[1:]"),
    # Settings
    "recursion": Step("return sys.getrecursionlimit()", "sys.setrecursionlimit(<<1500|50000>>)"),
    "digits": Step("return len(str(10 ** 5000))", "sys.set_int_max_str_digits(<<0|6000>>)"),
    "precision": Step("return str(decimal.Decimal(i) / 7)", "decimal.getcontext().prec = <<5|40>>"),
    "warningfilter": Step(
        "try:\n    warnings.warn('NAME', <<UserWarning|RuntimeWarning>>)\nexcept Warning:\n    return 'raised'",
        "warnings.filterwarnings(<<'error'|'ignore'>>, 'NAME')",
    ),
    "sockettimeout": Step("return socket.getdefaulttimeout()", "socket.setdefaulttimeout(300)"),
    "fieldsize": Step("return csv.field_size_limit()", "import csv\ncsv.field_size_limit(2**24)"),
    "umask": Step("return os.umask(0o027)", "os.umask(0o027)"),
    "locale": Step("return locale.setlocale(locale.LC_NUMERIC)", "locale.setlocale(locale.LC_NUMERIC, 'C.UTF-8')"),
    "arrayerrors": Step("return numpy.geterr()['divide']", "import numpy\nnumpy.seterr(divide='raise')"),
    "arrayprinting": Step("return str(numpy.ones(2) / 3)", "import numpy\nnumpy.set_printoptions(precision=2)"),
    # Globals
    "constant": Step("return NAME_table[i]", "NAME_table = <<list(range(9))|{n: -n for n in range(9)}|'abcdefghi'>>"),
    "filled": Step("return NAME_table[i]", "NAME_table = collections.defaultdict(int)\nNAME_table[1] += 4"),
    "moduleattribute": Step("return config.level", "import config\nconfig.level = 3"),
    "modulecontainer": Step("return config.options", "import config\nconfig.options['b'] = 2"),
    "classattribute": Step("return NAME_Box().size", "class NAME_Box:\n    size = 1\nNAME_Box.size = 2"),
    "cached": Step("return NAME_double(i)", "@functools.cache\ndef NAME_double(n):\n    return 2 * n"),
    "seeded": Step("<<random.seed(i)\nreturn random.random()|return random.Random(i).random()>>"),
    "counter": Step("NAME_seen.append(i)", "NAME_seen = []", after="NAME_seen"),
    "printed": Step("print(f'NAME {i}\\n', end='', file=<<sys.stdout|sys.stderr>>, flush=True)"),
    "searchpath": Step(
        "import NAME_late\nreturn NAME_late.value",
        "os.mkdir('NAME')\npathlib.Path('NAME/NAME_late.py').write_text('value = 4')\n"
        "sys.path.<<append(|insert(0, >>os.path.abspath('NAME'))",
    ),
    # Shared memory
    "value": Step(
        "with NAME_sum.get_lock():\n    NAME_sum.value += i", "NAME_sum = mp.Value('i', 0)", after="NAME_sum.value"
    ),
    "valuechanged": Step("return NAME_now.value", "NAME_now = mp.<<Value|RawValue>>('d', 1)", "NAME_now.value = 2"),
    "array": Step(
        "NAME_out[i] = i + 1", "NAME_out = mp.<<Array|RawArray>>(<<'i'|ctypes.c_double>>, 9)", after="NAME_out[:]"
    ),
    "arrayview": Step(
        "NAME_view[i] = i + 1",
        "import numpy\nNAME_view = numpy.frombuffer(<<mp.RawArray('d', 9)|mp.Array('d', 9).get_obj()>>)",
        after="NAME_view.tolist()",
        cause="(?i)shared|Array",
    ),
    "standardarray": Step(
        "NAME_out[i] = i + 1",
        "import multiprocessing\nNAME_out = multiprocessing.<<Array|RawArray>>('i', 9)",
        after="NAME_out[:]",
        cause="(?i)shared|Array|NAME_out",
    ),
    "memmapread": Step(
        "return float(NAME_map[i])",
        "import numpy\nNAME_map = numpy.memmap('NAME', 'd', 'w+', shape=9)\nNAME_map[:] = range(9)",
    ),
    "memmapwritten": Step(
        "NAME_map[i] = i + 1",
        "import numpy\nNAME_map = numpy.memmap('NAME', 'd', 'w+', shape=9)<<|[1:]>>",
        after="NAME_map.tolist()",
        cause="memmap|NAME",
    ),
    "anonymousmap": Step("NAME_map[i] = 1", "NAME_map = mmap.mmap(-1, 9)", after="NAME_map[:]", cause="mmap|NAME_map"),
    # Managers
    "managerdict": Step("NAME_all[i] = i", "NAME_all = mp.Manager().dict()", after="sorted(NAME_all.items())"),
    "managerlist": Step("NAME_all.append(i)", "NAME_all = mp.Manager().list()", after="sorted(NAME_all)"),
    "managerqueue": Step("NAME_all.put(i)", "NAME_all = mp.Manager().Queue()", after="NAME_all.qsize()"),
    "namespace": Step("return NAME_all.x", "NAME_all = mp.Manager().Namespace()\nNAME_all.x = 1", "NAME_all.x = 2"),
    "standardmanager": Step(
        "NAME_all[i] = i",
        # The default, forkserver, would run a program without a guard again.
        "import multiprocessing\nNAME_all = multiprocessing.get_context('fork').Manager().dict()",
        after="sorted(NAME_all.items())",
        cause="(?i)manager",
    ),
    # Files by relative paths
    "written": Step("WRITE(f'NAME-{i}', i)"),
    "directory": Step("os.makedirs('NAME/deep', exist_ok=True)\nWRITE(f'NAME/deep/{i}', i)"),
    "prepared": Step("with open(f'NAME/{i}', 'w') as file:\n    print(i, file=file)", "os.mkdir('NAME')"),
    "appended": Step(
        "with open('NAME', 'a') as file:\n    print(i, file=file)", "<<|open('NAME', 'w').write('top\\n')>>"
    ),
    "unsent": Step("return <<open('input.txt').read()|os.path.exists('input.txt')>>", cause="input.txt"),
    "unsentinshell": Step("return subprocess.getoutput('cat input.txt 2>/dev/null | wc -l')", cause="input.txt"),
    "openfile": Step("print(i, file=NAME_log, flush=True)", "NAME_log = open('NAME', 'a')", cause="NAME"),
    # Files elsewhere
    "absolute": Step(
        "os.makedirs(NAME_out, exist_ok=True)\nWRITE(f'{NAME_out}/NAME-{i}', i)",
        "NAME_out = <<os.path.abspath('NAME')|os.path.abspath('../NAME')|tempfile.gettempdir()|os.getcwd()>>",
        cause="NAME",
    ),
    "absolutemissing": Step("WRITE(f'{NAME_out}/NAME-{i}', i)", "NAME_out = os.getcwd()", cause="NAME|project"),
    "besidescript": Step("WRITE(os.path.join(os.path.dirname(__file__), f'NAME-{i}'), i)", cause="NAME|project"),
    "above": Step("WRITE(f'../NAME-{i}', i)", cause="NAME"),
    "home": Step("WRITE(os.path.expanduser(f'~/NAME-{i}'), i)", cause="NAME"),
    "hiddeninhome": Step("pathlib.Path.home().joinpath(f'.NAME-{i}').write_text('text')", cause="NAME"),
    "temporary": Step("WRITE(os.path.join(tempfile.gettempdir(), f'NAME-{i}'), i)", cause="NAME"),
    "temporarykept": Step("WRITE(os.path.join(tempfile.mkdtemp(), 'NAME'), i)", cause="NAME"),
    "temporaryremoved": Step(
        "with tempfile.TemporaryDirectory() as top:\n    WRITE(top + '/NAME', i)\n    return os.listdir(top)"
    ),
    "removedagain": Step(
        "path = <<tempfile.gettempdir()|os.path.expanduser('~')>> + f'/<<|tmp>>NAME-{i}'\n"
        "WRITE(path, i)\nos.remove(path)"
    ),
    "toolcache": Step(
        "top = os.path.expanduser('~/.cache/NAME')\nos.makedirs(top, exist_ok=True)\nWRITE(f'{top}/{i}', i)"
    ),
    # Subprocesses
    "output": Step("return subprocess.<<check_output(['echo', str(i)])|getoutput(f'echo {i} && pwd >/dev/null')>>"),
    "shelloutput": Step("return os.system(f'echo NAME {i}')"),
    # Logging
    "logfile": Step(
        "logging.getLogger('NAME').<<info|warning|debug>>('NAME %d', i)",
        "NAME_log = logging.getLogger('NAME')\nNAME_log.propagate = False\nNAME_log.setLevel(<<'INFO'|'DEBUG'>>)\n"
        "NAME_log.addHandler(<<logging.FileHandler('NAME')|logging.handlers.WatchedFileHandler('NAME')>>)",
    ),
    "logroot": Step(
        "logging.<<info|error|debug>>('NAME %s', [i])",
        "logging.basicConfig(<<|filename='NAME', |stream=sys.stdout, >>"
        "level='INFO', format='%(levelname)s %(message)s')",
    ),
    "logglobal": Step(
        "NAME_log.info('NAME %d', i, extra={'user': 'ann'})",
        "NAME_log = logging.getLogger('NAME')\nNAME_log.propagate = False\nNAME_log.setLevel('INFO')\n"
        "NAME_to = logging.StreamHandler()\nNAME_to.setFormatter(logging.Formatter('%(user)s %(message)s'))\n"
        "NAME_log.addHandler(NAME_to)",
    ),
    "logunconfigured": Step("logging.getLogger('NAME').<<info|error>>('NAME %d', i)"),
    # Shared memory behind other objects
    "arrayrow": Step(
        "NAME_row[i] = i + 1",
        "import numpy\nNAME_row = numpy.<<ctypeslib.as_array|frombuffer>>(mp.RawArray(ctypes.c_double * 9, 2)[1])",
        after="NAME_row.tolist()",
        cause="shared Array",
    ),
    "arraybuffer": Step(
        "NAME_view[i] = i + 1",
        "NAME_view = memoryview(mp.RawArray('b', 9)).cast('B')",
        after="NAME_view.tolist()",
        cause="shared Array",
    ),
    "structure": Step(
        "NAME_sum.total += i + 1",
        "class NAME_Sum(ctypes.Structure):\n    _fields_ = [('total', ctypes.c_int)]\n"
        "NAME_sum = <<mp.RawArray(NAME_Sum, 2)[1]|NAME_Sum.from_buffer(mmap.mmap(-1, 9))>>",
        after="NAME_sum.total > 0",
        cause="shared memory|NAME_sum",
    ),
    "valueinmodule": Step(
        "NAME_own.out[i] = i + 1",
        "pathlib.Path('NAME_own.py').write_text('import MODULE\\nout = MODULE.<<Array|RawArray>>(\"i\", 9)')\n"
        "import NAME_own",
        after="NAME_own.out[:]",
        cause="NAME_own.out",
    ),
    "block": Step(
        "NAME_block.buf[i] = i + 1",
        "from <<MODULE|multiprocessing>> import shared_memory\n"
        "NAME_block = shared_memory.SharedMemory(create=True, size=9)",
        after="(bytes(NAME_block.buf[:9]), NAME_block.unlink())",
        cause="(?i)shared.?memory",
    ),
}

# The ways in which WRITE(path, i) writes a file.
_WRITES = (
    "pathlib.Path(path).write_text(str(i))",
    "with open(path, 'w') as file:\n    json.dump(i, file)",
    "with open(path + '.part', 'w') as file:\n    print(i, file=file)\nos.replace(path + '.part', path)",
    "subprocess.run(f'echo {i} >{path}', shell=True, check=True)",
    "subprocess.run(['touch', path], check=True)",
    "with sqlite3.connect(path) as base:\n    base.execute('create table if not exists t (x)')\nbase.close()",
)


class Interface(NamedTuple):
    """A way to start workers, to map function over ITEMS, and to end the workers."""

    start: str
    call: str
    end: str


REPLACES_WORKERS = ", maxtasksperchild=9"

_POOL = Interface(
    f"pool = mp.Pool(<<1|2|2|2{REPLACES_WORKERS}>>)",
    "<<pool.map(function, ITEMS)|pool.map(function, ITEMS, 1)|list(pool.imap(function, ITEMS))"
    "|sorted(pool.imap_unordered(function, ITEMS), key=repr)|pool.starmap(function, [(i,) for i in ITEMS])"
    "|[result.get() for result in [pool.apply_async(function, (i,)) for i in ITEMS]]>>",
    "<<pool.terminate()|pool.close(); pool.join()>>",
)
_EXECUTOR = Interface(
    "import concurrent.futures\npool = getattr(mp, 'Executor', concurrent.futures.ProcessPoolExecutor)(2)",
    "<<list(pool.map(function, ITEMS))|[pool.submit(function, i).result() for i in ITEMS]>>",
    "pool.shutdown()",
)
_JOBLIB = Interface(
    "import joblib\nif mp.__name__ == 'meshnode':\n    import meshnode.joblib\n"
    "pool = joblib.Parallel(2, backend='MODULE').__enter__()",
    "pool(joblib.delayed(function)(i) for i in ITEMS)",
    "pool.__exit__(None, None, None)",
)


class Program(NamedTuple):
    source: str  # MODULE stands for multiprocessing or meshnode
    risky: str  # the name of the one step that may differ, or ""
    cause: str  # the pattern of that step


def draw(seed: int) -> Program:
    """Returns a program. Consecutive seeds begin with consecutive steps, so a range of them soon has all."""
    chance = random.Random(seed)
    first = list(STEPS)[seed % len(STEPS)]
    safe = [name for name, step in STEPS.items() if not step.cause and name != first]
    names = [first, *chance.sample(safe, chance.randint(3, 7))]
    chance.shuffle(names)

    def expand(code: str, name: str = "") -> str:
        code = re.sub(r"<<(.*?)>>", lambda match: chance.choice(match[1].split("|")), code, flags=re.DOTALL)
        return code.replace("NAME", f"step{name}")

    steps = {f"step{name}": Step(*(expand(code, name) for code in STEPS[name])) for name in names}
    risky = f"step{first}" if STEPS[first].cause else ""
    return Program(expand(_source(steps, chance)), risky, steps[risky].cause if risky else "")


def _source(steps: Mapping[str, Step], chance: random.Random) -> str:
    (interface,) = chance.choices((_POOL, _EXECUTOR, _JOBLIB), weights=(8, 1, 1))
    imports = [_IMPORTS, "import MODULE as mp"]
    chance.shuffle(imports)
    top = [*imports, f"ITEMS = range({chance.randint(1, 4)})", _block("def WRITE(path, i):", chance.choice(_WRITES))]
    top.append(_block("def call(function):", f"show(function.__name__, {interface.call})"))
    top.append(_block("def show(name, value):", "print(f'{name} {value!r}\\n', end='', flush=True)"))
    main: list[str] = []
    for name, step in steps.items():
        chance.choice((top, top, main)).append(step.before)
        top.append(_block(f"def {name}(i):", step.task))

    main.append(interface.start)
    for name, step in steps.items():
        main.append(f"call({name})")
        if step.between:
            main += [step.between, f"call({name})"]
    main.append(interface.end)
    main += [f"show({name!r}, {step.after})" for name, step in steps.items() if step.after]
    return "\n".join([*filter(None, top), _block("if __name__ == '__main__':", "\n".join(filter(None, main)))]) + "\n"


def _block(header: str, body: str) -> str:
    return f"{header}\n{textwrap.indent(body, '    ')}"


if __name__ == "__main__":
    print(draw(int(sys.argv[1])).source.replace("MODULE", "meshnode"))
