"""The program of a job: Snakemake, which reads the workflow as the submitter did, or refuses to run the job.

Snakemake starts a further process for some jobs of a group. That runs this program too.
"""

import contextlib
import os
import shlex
import sys
from collections.abc import Callable, Iterator
from typing import Any, NoReturn

from snakemake import cli
from snakemake.executors.local import Executor
from snakemake.rules import Rule
from snakemake.workflow import Workflow
from snakemake_interface_common.exceptions import WorkflowError

from . import _conda, _container, _facts, _interception, _plan, _reading
from ._plan import Expected, Plan
from ._reading import JobKey, Observations, Step, wrap
from ._replay import Mirror, Replayer, translator

_REMEDY = (
    "If the workflow reads a file through another program or compiled code, or a hidden one, send that with "
    "--meshnode-files. A path outside the project must exist on the worker. Declare a missing variable with "
    "--envvars. Pass a time or a random number with --config. Or name the rule in localrules."
)

# A message shows this much of a value.
_SHOWN_CHARACTERS = 200


def main(plan: Plan) -> None:
    """Runs the arguments of this process, which are those of python -m snakemake."""
    worker = _Worker(plan)
    worker.install()
    sys.path.insert(0, os.getcwd())  # as python -m does
    try:
        cli.main(_adapt(sys.argv[3:], worker.mirror.respell(plan.snakefile)))
    except SystemExit as e:
        if e.code and worker.problem:  # last, where the submitter shows it
            print(worker.problem, _REMEDY, sep="\n", file=sys.stderr)
        if e.code:
            raise
    finally:
        worker.mirror.remove_directories(worker.mirror.made)
    if not worker.has_checked:
        sys.exit(_reading.unsupported("has ended without letting the plugin check the job"))


def _adapt(arguments: list[str], snakefile: str | None) -> list[str]:
    """Returns Snakemake's arguments for the task, which starts in its copy of the working directory."""
    adapted = list(arguments)
    if "--directory" in adapted:
        index = adapted.index("--directory")
        del adapted[index : index + 2]
    if snakefile:
        adapted[adapted.index("--snakefile") + 1] = snakefile
    return adapted


class _Worker:
    """Accompanies Snakemake's reading of the workflow, and checks each job before it runs."""

    def __init__(self, plan: Plan) -> None:
        self.mirror = Mirror(plan)
        self.problem = ""
        self.has_checked = False  # a job, or has left one to a further process
        self._plan = plan
        self._key = os.environ.get(_plan.KEY_VARIABLE, "")
        self._rule_facts: dict[str, dict[str, str]] = {}
        self._translators: list[Callable[[str], str]] = []

    def install(self) -> None:
        program = os.path.abspath(sys.argv[0])
        _reading.follow(self)
        wrap(Workflow, "workdir", lambda *_: os.chdir(self.mirror.workdir))
        wrap(Workflow, "_build_dag", self._build_dag)
        wrap(Rule, "expand_input", self._expand_input)
        wrap(Executor, "job_args_and_prepare", self._prepare)
        wrap(Executor, "spawn_job", self._spawn)
        wrap(Executor, "get_python_executable", lambda *_: shlex.join([sys.executable, program]))
        indexes = {key: job.environment for key, job in self._plan.jobs.items() if job.environment is not None}
        if indexes:
            _conda.use_sent(indexes)
        if self._plan.in_image:
            _container.use_own_root()

    @contextlib.contextmanager
    def snakefile(self, workflow: Any, path: Any) -> Iterator[None]:
        plan = self._plan
        project = {self.mirror.here: self.mirror.there, **dict(zip(_plan.cache_places(workflow), plan.caches))}
        machine = dict(zip(_plan.machine_places(), plan.machine))
        self._translators = [translator(project), translator({**machine, **project})]
        self.mirror.make_directory(plan.start_dir)
        os.chdir(self.mirror.local_path(plan.start_dir) or self.mirror.workdir)
        with self._replaying([plan.start]):
            yield
        os.chdir(self.mirror.workdir)
        names = {key.rule for key in plan.jobs}
        self._rule_facts = {rule.name: _facts.of_rule(rule) for rule in workflow.rules if rule.name in names}
        if missing := names - self._rule_facts.keys():
            self._refuse(min(missing), ["the worker's workflow has no such rule"])

    def directive(self, step: Step) -> contextlib.AbstractContextManager[None]:
        expected = self._plan.jobs.get(step.job)
        own = [expected.steps[step.directive]] if expected and step.directive in expected.steps else []
        return self._replaying([*own, *self._plan.firsts])

    @contextlib.contextmanager
    def _replaying(self, observations: list[Observations]) -> Iterator[None]:
        replayer = Replayer(self.mirror, observations)
        earlier = set(self.mirror.made)
        try:
            with _interception.observing(replayer):
                yield
        except Exception:
            self.problem = self.problem or "The worker could not read the workflow as the submitter did."
            raise
        # A command that reads one of these without declaring it must fail, and not find it empty.
        self.mirror.remove_directories(replayer.listed & (self.mirror.made.keys() - earlier))

    def _build_dag(self, build: Callable[..., None], workflow: Any) -> None:
        # Snakemake would find out which checkpoints are complete from the earlier jobs, whose files are not here.
        workflow.checkpoints.created_output.update(self._plan.checkpoint_outputs)
        workflow.dag.rules = {workflow.get_rule(key.rule) for key in self._plan.jobs}
        workflow.dag.update_output_index()
        build(workflow)

    def _expand_input(self, expand: Callable[..., Any], rule: Any, wildcards: Any, **options: Any) -> Any:
        """Reports an unexpected input, of which Snakemake would say only that it is missing."""
        result = expand(rule, wildcards, **options)
        if expected := self._plan.jobs.get(JobKey.of(rule, wildcards)):
            wanted = expected.files["input"]
            derived = self._as_submitter(_facts.files(result[0]), wanted)
            if not set(derived) <= set(wanted):
                self._refuse(rule.name, [_file_difference("input", derived, wanted)])
        return result

    def _prepare(self, prepare: Callable[..., Any], executor: Any, job: Any) -> Any:
        expected = self._plan.jobs.get(JobKey.of(job.rule, job.wildcards_dict))
        if expected is None:
            self._refuse(job.rule.name, [f"the job for {job.output} was not submitted"])
        _adopt(job.params, expected.params)
        if differences := list(self._differences(job, expected)):
            self._refuse(job.rule.name, differences)
        self.has_checked = True
        return prepare(executor, job)

    def _spawn(self, spawn: Callable[..., None], executor: Any, job: Any) -> None:
        self.has_checked = True
        spawn(executor, job)

    def _refuse(self, rule: str, differences: list[str]) -> NoReturn:
        heading = f"Rule {rule} did not run, because the worker derives another job than the submitter:"
        self.problem = "\n  ".join([heading, *differences])
        raise WorkflowError(f"rule {rule} differs on the worker")

    def _differences(self, job: Any, expected: Expected) -> Iterator[str]:
        for directive, wanted in expected.files.items():
            derived = self._as_submitter(_facts.files(getattr(job, directive)), wanted)
            if derived != wanted:
                yield _file_difference(directive, derived, wanted)
        facts = {**self._rule_facts[job.rule.name], **_facts.of_job(job)}
        for label, wanted_digest in expected.digests.items():
            fact = facts.get(label, "undefined")
            if wanted_digest in (_plan.digest(text, self._key) for text in self._spellings(fact)):
                continue
            outlines = (_plan.digest(_facts.outline(text), self._key) for text in self._spellings(fact))
            if label in expected.outlines and expected.outlines[label] in outlines:
                print(f"meshnode: warning: {label} looks random, so the job has its own value", file=sys.stderr)
            elif self._key:  # the value may contain a secret, in a form that the log does not redact
                yield f"{label} differs"
            else:
                yield f"{label} differs, and on the worker is {fact[:_SHOWN_CHARACTERS]}"

    def _spellings(self, text: str) -> list[str]:
        """Returns how the submitter may have written a text. It may contain paths of this task or this machine."""
        return [text, *(translate(text) for translate in self._translators)]

    def _as_submitter(self, paths: list[str], wanted: list[str]) -> list[str]:
        known = set(wanted)
        return [next((text for text in self._spellings(path) if text in known), path) for path in paths]


def _adopt(params: Any, values: dict[int, Any]) -> None:
    """Replaces some of a job's params. Snakemake keeps each both by index and by name."""
    for index in range(len(params)):
        if index in values:
            params[index] = values[index]
    params._take_names(list(params._get_names()))


def _file_difference(directive: str, derived: list[str], wanted: list[str]) -> str:
    parts = []
    if missing := sorted(set(wanted) - set(derived)):
        parts.append(f"lacks {_plan.first_few(missing)}")
    if extra := sorted(set(derived) - set(wanted)):
        parts.append(f"has {_plan.first_few(extra)}, which the submitter's lacks")
    return f"the worker's {directive} " + (", and ".join(parts) or "has the same files in another order or number")
