"""The task of the environment races: it fits a small model, and prints a line that depends on the seed.

With a second argument, it runs as a call of a pool.
"""

import sys


def fit(seed: int) -> str:
    import numpy
    import pandas
    import sklearn.linear_model

    random = numpy.random.default_rng(seed)
    table = pandas.DataFrame(random.normal(size=(1000, 4)))
    model = sklearn.linear_model.LinearRegression().fit(table, table @ random.integers(1000, size=4))
    versions = numpy.__version__, pandas.__version__, sklearn.__version__
    return f"{[round(weight) for weight in model.coef_]} {versions}"


if __name__ == "__main__":
    if len(sys.argv) > 2:
        import meshnode

        with meshnode.Pool(1) as pool:
            print(pool.apply(fit, (int(sys.argv[1]),)))
    else:
        print(fit(int(sys.argv[1])))
