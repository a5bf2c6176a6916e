"""Makes the records of the worker and its handlers visible, and keeps what the application has configured."""

import logging

from gearmesh._context import JobLogHandler


def configure_logging(level: str | None) -> None:
    """Without `level`, a root logger that has an output keeps its level. Otherwise the default is INFO."""
    root = logging.getLogger()
    # By default, `dictConfig` disables all loggers that exist before it.
    logging.getLogger("gearmesh.worker").disabled = False
    if level is not None:
        root.setLevel(level)
    elif not any(map(_is_output, root.handlers)):
        root.setLevel(min(root.level, logging.INFO))
    root.addHandler(_fallback)


def _is_output(handler: logging.Handler) -> bool:
    """Handlers for errors only, such as mails to administrators, do not replace a log."""
    is_silent = handler is _fallback or isinstance(handler, logging.NullHandler | JobLogHandler)
    return not is_silent and handler.level <= logging.WARNING


def _lacks_output(record: logging.LogRecord) -> bool:
    logger: logging.Logger | None = logging.getLogger(record.name)
    while logger is not None:
        for handler in filter(_is_output, logger.handlers):
            # The default handler of Django has a filter that drops everything unless DEBUG is set.
            if logger.name != "django" or handler.filter(record):
                return False
        logger = logger.parent
    return True


_fallback = logging.StreamHandler()
_fallback.setFormatter(logging.Formatter("%(asctime)s %(levelname)s %(name)s: %(message)s"))
_fallback.addFilter(_lacks_output)
