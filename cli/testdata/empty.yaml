# A configuration file that sets nothing.
