"""Small general-purpose helpers that know nothing about clusters.

descriptors, threads, exception_groups   file descriptor limits, worker threads and trio's exception groups
local_sockets, loopback                  Unix and TCP sockets on this machine
durations, natural_order, screen_text    formatting, sorting and sanitising text for display
prose                                    a list of names in a sentence
out_of_memory                            the words for a program that ran out of memory
window                                   the size of the terminal
git                                      what Git knows about a directory
errors                                   the base class of expected errors
"""
