millrace_floor(telemetry
    SOURCES client_report.cc client_telemetry.cc metric_name.cc otlp.cc subscriptions.cc
    DEPS base record security metadata)
