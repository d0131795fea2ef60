/* version.h - what --version prints behind the name of a program. */
#ifndef CORRAL_VERSION_H
#define CORRAL_VERSION_H

/* For example "0.2.0 (1a2b3c4d)", or "0.2.0" if the commit is unknown. */
extern const char version_text[];

#endif
