millrace_floor(config
    SELDOM cleaner_threads.cc
           admin_listener.cc config.cc config_change.cc config_checks.cc config_groups.cc config_listeners.cc config_reader.cc
           config_tiered.cc config_topic.cc logins.cc security_keys.cc store_urls.cc tls.cc
    DEPS base record security objects metadata)
