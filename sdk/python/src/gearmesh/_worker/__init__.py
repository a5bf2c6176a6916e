"""The worker.

    worker.py -> connection.py -> session.py -> runner.py: handlers in this process
                                             -> processes.py: a runner in each child process

The process of the worker keeps the one session with the cluster. Runners only call handlers.
"""
