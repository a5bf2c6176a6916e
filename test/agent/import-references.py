"""Answers one question on standard input with cronsim or with the parser of supervisord."""

import json
import os
import shlex
import sys
from datetime import datetime
from itertools import takewhile
from zoneinfo import ZoneInfo


def times(expression, zone, after, until):
    from cronsim import CronSim

    start = datetime.fromtimestamp(after, ZoneInfo(zone))
    seconds = (int(time.timestamp()) for time in CronSim(expression, start))
    return [second for second in takewhile(lambda second: second <= until, seconds) if second > after]


def processes(path):
    from supervisor.options import ServerOptions

    options = ServerOptions()
    options.here = os.path.dirname(path)
    return [
        {"run": shlex.split(one.command), "directory": one.directory or "/", "environment": one.environment}
        for group in options.read_config(path).process_group_configs
        for one in group.process_configs
    ]


def values(text):
    from supervisor.datatypes import dict_of_key_value_pairs

    def parsed(parse):
        try:
            return parse(text)
        except ValueError:
            return None

    return {"words": parsed(shlex.split), "pairs": parsed(dict_of_key_value_pairs)}


answer = {"times": times, "processes": processes, "values": values}[sys.argv[1]]
json.dump([answer(*arguments) for arguments in json.load(sys.stdin)], sys.stdout)
