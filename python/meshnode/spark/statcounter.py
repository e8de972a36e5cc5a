"""The count, mean, variance and range of numbers, computed in one pass."""

from __future__ import annotations

import copy
import math
from collections.abc import Iterable
from typing import Any


class StatCounter:
    """Uses Welford's update for one value, and Chan's for two counters. Values may be NumPy arrays."""

    def __init__(self, values: Iterable[Any] | None = None) -> None:
        self.n = 0
        self.mu: Any = 0.0
        self.m2: Any = 0.0  # the sum of squared differences from the mean
        self.minValue: Any = math.inf
        self.maxValue: Any = -math.inf
        for value in () if values is None else values:
            self.merge(value)

    def merge(self, value: Any) -> StatCounter:
        difference = value - self.mu
        self.n += 1
        self.mu = self.mu + difference / self.n
        self.m2 = self.m2 + difference * (value - self.mu)
        self._widen(value, value)
        return self

    def mergeStats(self, other: StatCounter) -> StatCounter:
        if other.n:
            total, difference = self.n + other.n, other.mu - self.mu
            self.m2 = self.m2 + other.m2 + difference * difference * self.n * other.n / total
            self.mu = self.mu + difference * other.n / total if self.n else other.mu
            self.n = total
            self._widen(other.minValue, other.maxValue)
        return self

    def _widen(self, low: Any, high: Any) -> None:
        if getattr(low, "ndim", 0):
            import numpy

            self.minValue, self.maxValue = numpy.minimum(self.minValue, low), numpy.maximum(self.maxValue, high)
            return
        if low < self.minValue or low != low:  # NaN stays
            self.minValue = float(low)
        if high > self.maxValue or high != high:
            self.maxValue = float(high)

    def copy(self) -> StatCounter:
        return copy.deepcopy(self)

    def count(self) -> int:
        return self.n

    def mean(self) -> Any:
        return self.mu

    def sum(self) -> Any:
        return self.n * self.mu

    def min(self) -> Any:
        return self.minValue

    def max(self) -> Any:
        return self.maxValue

    def variance(self) -> Any:
        return self.m2 / self.n if self.n else math.nan

    def sampleVariance(self) -> Any:
        return self.m2 / (self.n - 1) if self.n > 1 else math.nan

    def stdev(self) -> Any:
        return self.variance() ** 0.5

    def sampleStdev(self) -> Any:
        return self.sampleVariance() ** 0.5

    def asDict(self, sample: bool = False) -> dict[str, Any]:
        """Returns all statistics. As in PySpark, the variance is that of a sample unless sample is true."""
        variance = self.variance() if sample else self.sampleVariance()
        plain = {name: getattr(self, name)() for name in ("count", "mean", "sum", "min", "max")}
        return {**plain, "stdev": variance**0.5, "variance": variance}

    def __repr__(self) -> str:
        return f"(count: {self.n}, mean: {self.mu}, stdev: {self.stdev()}, max: {self.max()}, min: {self.min()})"
